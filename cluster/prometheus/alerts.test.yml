# When each alert fires: `promtool test rules alerts.test.yml`. Every test lists all alerts that fire
# at that time, so it also shows that the others do not.
rule_files:
  - alerts.yml

evaluation_interval: 1m

tests:
  - name: a mesh with ordinary troubles raises no alert
    interval: 1m
    input_series:
      - {series: 'up{job="shoal",instance="a"}', values: '1x5 0 1x60'}
      - {series: 'shoal_raft_is_leader{instance="a"}', values: '1x9 0 0x60'}
      - {series: 'shoal_raft_is_leader{instance="b"}', values: '0x9 0 1x60'}
      - {series: 'shoal_fenced{instance="a"}', values: '0x5 1 0x60'}
      - {series: 'shoal_log_head_index{instance="a"}', values: '1000+500x60'}
      - {series: 'shoal_log_applied_index{instance="a"}', values: '900+500x60'}
      - {series: 'shoal_canary_violations_total{instance="a"}', values: '0x60'}
      - series: 'shoal_certificate_expiry_timestamp_seconds{instance="a"}'
        values: '1300000x60'       # 15 days; the time of tests begins at zero
      - {series: 'shoal_certificates_late{instance="a"}', values: '0x20 1x5 0x35'}
      - {series: 'shoal_log_lines_dropped_total{instance="a"}', values: '0x60'}
      - {series: 'shoal_panics_total{instance="a"}', values: '0x60'}
      - {series: 'shoal_purges_total{level="fenced",outcome="reached"}', values: '0+9x60'}
      - {series: 'shoal_purges_total{level="fenced",outcome="short"}', values: '0x60'}
      # One request in fifty fails at the origin, and one alone at another.
      - series: 'shoal_origin_requests_total{distribution="shop",origin="web",class="2xx"}'
        values: '0+4900x60'
      - series: 'shoal_origin_requests_total{distribution="shop",origin="web",class="5xx"}'
        values: '0+100x60'
      - {series: 'shoal_origin_failing{distribution="shop",origin="web"}', values: '0x60'}
      - series: 'shoal_origin_requests_total{distribution="blog",origin="old",class="failed"}'
        values: '0x30 1x30'
      - {series: 'shoal_origin_failing{distribution="blog",origin="old"}', values: '0x30 1x30'}
      - {series: 'shoal_responses_total{tier="edge",class="2xx"}', values: '0+9700x60'}
      - {series: 'shoal_responses_total{tier="edge",class="5xx"}', values: '0+300x60'}
      - {series: 'shoal_requests_total{tier="edge",verdict="hit"}', values: '0+9000x60'}
      - {series: 'shoal_requests_total{tier="edge",verdict="refused"}', values: '0+1000x60'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 8m}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 50m}

  - name: a certificate that the mesh cannot renew pages somebody
    interval: 1m
    input_series:
      - {series: 'shoal_certificates_late{instance="a"}', values: '0x10 2x50'}
      - {series: 'shoal_certificates_late{instance="b"}', values: '0x10 2x50'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 15m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ShoalSiteCertificateLate"}', value: 1}]
    alert_rule_test:
      - alertname: ShoalSiteCertificateLate
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: "2 hosts have no certificate, or will soon have none"
              description: "Their viewers cannot use HTTPS then. shoal get certificates says why."

  - name: twenty failed requests are enough, and nobody else has to ask
    interval: 1m
    input_series:
      - series: 'shoal_origin_requests_total{distribution="shop",origin="web",class="5xx"}'
        values: '0x10 20x50'
      - {series: 'shoal_origin_failing{distribution="shop",origin="web"}', values: '0x10 1x50'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 13m
        exp_samples: [{labels: '{alertname="ShoalOriginFails"}', value: 1}]
    alert_rule_test:
      - alertname: ShoalOriginFails
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: page, distribution: shop, origin: web}
            exp_annotations:
              summary: "the origin web of shop fails"
              description: "The nodes' logs say why: look for 'an origin fails'. Repair the origin."

  - name: an origin that fails now and then
    interval: 1m
    input_series:
      - series: 'shoal_origin_requests_total{distribution="shop",origin="web",class="2xx"}'
        values: '0+90x60'
      - series: 'shoal_origin_requests_total{distribution="shop",origin="web",class="failed"}'
        values: '0+10x60'
      - {series: 'shoal_origin_failing{distribution="shop",origin="web"}', values: '0x60'}
      - {series: 'shoal_problem{kind="errors",distribution="shop"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ShoalOriginErrors"}', value: 1}
          - {labels: '{alertname="ShoalViewersGetErrors"}', value: 1}

  - name: a mesh without a quorum
    interval: 1m
    input_series:
      - {series: 'up{job="shoal",instance="a"}', values: '1x60'}
      - {series: 'up{job="shoal",instance="b"}', values: '1x9 0x50'}
      - {series: 'shoal_raft_is_leader{instance="a"}', values: '0x60'}
      - {series: 'shoal_raft_is_leader{instance="b"}', values: '1x9 _x50'}
      - {series: 'shoal_fenced{instance="a"}', values: '0x10 1x50'}
      - {series: 'shoal_raft_log_failing{instance="a"}', values: '0x10 1x50'}
      - {series: 'shoal_purges_total{level="fenced",outcome="unknown"}', values: '0x12 1x48'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ShoalNoLeader"}', value: 1}
          - {labels: '{alertname="ShoalFenced"}', value: 1}
          - {labels: '{alertname="ShoalRaftLogFailing"}', value: 1}
          - {labels: '{alertname="ShoalNodeDown"}', value: 1}
          - {labels: '{alertname="ShoalPurgesShort"}', value: 1}

  - name: a node with a bad clock, a bug, a slow disk and a slow reader of its log
    interval: 1m
    input_series:
      - {series: 'shoal_canary_violations_total{instance="a"}', values: '0x10 1x50'}
      - {series: 'shoal_log_head_index{instance="a"}', values: '1000+500x60'}
      - {series: 'shoal_log_applied_index{instance="a"}', values: '1000+400x60'}
      - {series: 'shoal_log_lines_dropped_total{instance="a"}', values: '0x10 7x50'}
      - {series: 'shoal_panics_total{instance="a"}', values: '0x10 1x50'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="ShoalCanaryViolation"}', value: 1}
          - {labels: '{alertname="ShoalLogBehind"}', value: 1}
          - {labels: '{alertname="ShoalLogLinesDropped"}', value: 1}
          - {labels: '{alertname="ShoalPanic"}', value: 1}

  - name: viewers who ask for hosts that nobody has
    interval: 1m
    input_series:
      - {series: 'shoal_requests_total{instance="a",tier="edge",verdict="hit"}', values: '0+70x60'}
      - series: 'shoal_requests_total{instance="a",tier="edge",verdict="refused"}'
        values: '0+30x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ShoalManyRefused"}', value: 1}]

  - name: certificates that nobody renews
    interval: 1m
    input_series:
      - {series: 'shoal_certificate_expiry_timestamp_seconds{instance="a"}', values: '900000x90'}
      - {series: 'shoal_certificate_expiry_timestamp_seconds{instance="b"}', values: '170000x90'}
      - {series: 'shoal_problem{kind="expiry",id="expiry/certificate/soon"}', values: '1x90'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="ShoalCertificateOld",instance="a"}', value: 1}
          - {labels: '{alertname="ShoalCertificateOld",instance="b"}', value: 1}
          - {labels: '{alertname="ShoalCertificateExpires",instance="b"}', value: 1}
          - {labels: '{alertname="ShoalExpiry"}', value: 1}

  - name: an origin at its limit makes viewers wait, and a full disk ends the access log
    interval: 1m
    input_series:
      - series: 'shoal_time_to_head_seconds_bucket{tier="edge",le="1.0"}'
        values: '0+90x60'
      - {series: 'shoal_time_to_head_seconds_count{tier="edge"}', values: '0+100x60'}
      - series: 'shoal_origin_requests_refused_total{distribution="shop",origin="web"}'
        values: '0x10 0+5x50'
      - {series: 'shoal_access_log_lost_total{instance="a",reason="disk"}', values: '0x10 9x50'}
      - {series: 'shoal_access_log_lost_total{instance="b",reason="disk"}', values: '0x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - {labels: '{alertname="ShoalSlow"}', value: 1}
          - {labels: '{alertname="ShoalOriginOverloaded"}', value: 1}
          - {labels: '{alertname="ShoalAccessLogIncomplete"}', value: 1}

  - name: a site that suddenly forbids caching
    interval: 5m
    input_series:
      - {series: 'shoal_requests_total{tier="edge",verdict="hit"}', values: '0+90x240 21600+10x50'}
      - {series: 'shoal_requests_total{tier="edge",verdict="miss"}', values: '0+10x240 2400+90x50'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 19h}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 21h
        exp_samples: [{labels: '{alertname="ShoalHitRatioFalls"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'shoal_problem{instance="a",kind="expiry",id="expiry/token/ci"}', values: 1x5}
      - {series: 'shoal_problem{instance="b",kind="expiry",id="expiry/token/ci"}', values: 1x5}
    alert_rule_test:
      - eval_time: 2m
        alertname: ShoalExpiry
        exp_alerts:
          - exp_labels: {severity: warn, id: expiry/token/ci}
            exp_annotations:
              summary: "expiry/token/ci: it expires soon"
              description: shoal top says when, and what to do.
