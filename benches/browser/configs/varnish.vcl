vcl 4.1;

backend default { .host = "127.0.0.1"; .port = "${origin}"; }

sub vcl_backend_response {
    if (beresp.http.Surrogate-Control ~ "ESI/1.0") { set beresp.do_esi = true; }
}
