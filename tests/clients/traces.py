"""Rotel, a collector for OpenTelemetry, and behind it who gets the traces that it passes on. Prints
the port of the collector, and that where `GET /` returns all spans that have arrived."""

import gzip
import json
import os
import subprocess
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import rotel
from harness.ports import free_port, is_listening
from harness.waiting import until
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

arrived = []


def told(span):
    return {
        "name": span.name,
        "traceId": span.trace_id.hex(),
        "spanId": span.span_id.hex(),
        "parentSpanId": span.parent_span_id.hex(),
    }


class Store(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self, status, body):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.answer(200, json.dumps(arrived).encode())

    def do_POST(self):
        sent = self.rfile.read(int(self.headers["Content-Length"]))
        if self.headers["Content-Encoding"] == "gzip":
            sent = gzip.decompress(sent)
        for resource in ExportTraceServiceRequest.FromString(sent).resource_spans:
            for scope in resource.scope_spans:
                arrived.extend(map(told, scope.spans))
        self.answer(200, b"")


store = ThreadingHTTPServer(("127.0.0.1", 0), Store)
port = free_port()
program = os.path.join(os.path.dirname(rotel.__file__), "rotel-agent")
options = {
    "otlp-http-endpoint": f"127.0.0.1:{port}",
    "otlp-grpc-endpoint": f"127.0.0.1:{free_port()}",
    "exporter": "otlp",
    "otlp-exporter-endpoint": f"http://127.0.0.1:{store.server_port}",
    "otlp-exporter-protocol": "http",
    "batch-timeout": "100ms",
}
flags = [f"--{name}={value}" for name, value in options.items()]
# It ends with this program, whose end closes the pipe.
guard = '"$0" "$@" > /dev/null 2>&1 & cat > /dev/null; kill $!'
subprocess.Popen(["sh", "-c", guard, program, "start", *flags], stdin=subprocess.PIPE)
until("the collector listens", lambda: is_listening(port))
print(port, store.server_port, flush=True)
store.serve_forever()
