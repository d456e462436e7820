# Alerts, each with what to do. See also docs/operating/monitoring.md. `promtool test rules alerts.test.yml`
# shows when each of them fires.
groups:
  - name: shoal
    rules:
      # At least three failures, so that one request for a broken page wakes nobody.
      - alert: ShoalOriginFails
        expr: >
          max by (distribution, origin) (shoal_origin_failing) == 1
          and sum by (distribution, origin)
          (increase(shoal_origin_requests_total{class=~"5xx|failed"}[10m])) > 2
        for: 15s
        labels: {severity: page}
        annotations:
          summary: "the origin {{ $labels.origin }} of {{ $labels.distribution }} fails"
          description: "The nodes' logs say why: look for 'an origin fails'. Repair the origin."
      - alert: ShoalOriginErrors
        expr: >
          sum by (distribution, origin)
          (rate(shoal_origin_requests_total{class=~"5xx|failed"}[10m]))
          / sum by (distribution, origin) (rate(shoal_origin_requests_total[10m])) > 0.05
        for: 10m
        labels: {severity: warn}
        annotations:
          summary: >-
            the origin {{ $labels.origin }} of {{ $labels.distribution }} fails for more than one
            request in twenty
          description: "Run a node with --log-level requests to see for which URLs."
      - alert: ShoalViewersGetErrors
        expr: max by (distribution) (shoal_problem{kind="errors"})
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "viewers of {{ $labels.distribution }} get errors for more than one request in twenty"
          description: "shoal top names the status, the worst path and the last change."
      - alert: ShoalSlow
        expr: >
          1 - sum(rate(shoal_time_to_head_seconds_bucket{tier="edge",le="1.0"}[5m]))
          / sum(rate(shoal_time_to_head_seconds_count{tier="edge"}[5m])) > 0.05
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "more than one viewer in twenty waits longer than a second"
          description: "Slow misses mean a slow origin: see shoal status origins."
      # Compared with the day before, since what is normal differs from site to site.
      - alert: ShoalHitRatioFalls
        expr: >
          sum(rate(shoal_requests_total{tier="edge",verdict=~"hit|stale|revalidated"}[15m]))
          / sum(rate(shoal_requests_total{tier="edge"}[15m]))
          < 0.8 * sum(rate(shoal_requests_total{tier="edge",verdict=~"hit|stale|revalidated"}[1d]))
          / sum(rate(shoal_requests_total{tier="edge"}[1d]))
        for: 15m
        labels: {severity: warn}
        annotations:
          summary: "edges answer fewer requests from their caches than usual"
          description: "The log at --log-level requests says why responses are not stored."
      - alert: ShoalOriginOverloaded
        expr: >
          sum by (distribution, origin) (rate(shoal_origin_requests_refused_total[5m])) > 0
          or sum by (distribution, origin) (shoal_origin_requests_waiting) > 0
        for: 5m
        labels: {severity: warn}
        annotations:
          summary: >-
            the origin {{ $labels.origin }} of {{ $labels.distribution }} gets more requests than
            its limit allows
          description: "Viewers wait, or get 503. Cache more, or raise requests_max."
      - alert: ShoalCanaryViolation
        expr: increase(shoal_canary_violations_total[15m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} served purged content"
          description: "Check that machine's clock and hypervisor first, then report a bug."
      - alert: ShoalPanic
        expr: increase(shoal_panics_total[15m]) > 0
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} has panicked, and goes on"
          description: "Report a bug, with the line of its log that has 'panicked at'."
      - alert: ShoalNoLeader
        expr: sum(shoal_raft_is_leader) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "the mesh has no leader: purges and configuration changes fail"
          description: "Nodes keep serving, but slower. Start voters until a majority runs."
      - alert: ShoalFenced
        expr: shoal_fenced == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has no lease: it checks every copy with the origin"
          description: "It cannot reach the leader. Check its network connections, and the voters."
      - alert: ShoalRaftLogFailing
        expr: shoal_raft_log_failing == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot write its log, and does not vote"
          description: "Free space on its disk; /readyz has the cause. Stop no other voter until then."
      - alert: ShoalNodeDown
        expr: up{job="shoal"} == 0
        for: 2m
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Other nodes do its work. If it is gone for good: shoal delete node NAME."
      # Certificates are renewed when a third of their life is left. If yours live for less than six
      # weeks, lower the first number.
      - alert: ShoalCertificateOld
        expr: shoal_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: warn}
        annotations:
          summary: "the certificate of {{ $labels.instance }} was not renewed"
          description: "It expires in {{ $value | humanizeDuration }}. The node's log says why."
      - alert: ShoalCertificateExpires
        expr: shoal_certificate_expiry_timestamp_seconds - time() < 2 * 86400
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} loses contact with the mesh in less than two days"
          description: "Its certificate expires then. Renew it: see docs/operating/nodes.md."
      # Viewers' certificates that the mesh orders itself. By then, five sixths of a certificate's
      # life are over, and it was tried many times.
      - alert: ShoalSiteCertificateLate
        expr: max(shoal_certificates_late) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} hosts have no certificate, or will soon have none"
          description: "Their viewers cannot use HTTPS then. shoal get certificates says why."
      - alert: ShoalExpiry
        expr: max by (id) (shoal_problem{kind="expiry"})
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.id }}: it expires soon"
          description: "shoal top says when, and what to do."
      - alert: ShoalLogBehind
        expr: shoal_log_head_index - shoal_log_applied_index > 100
        for: 2m
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} is behind the log"
          description: "Its CPU, disk or network connection is too slow."
      - alert: ShoalPurgesShort
        expr: sum(increase(shoal_purges_total{outcome=~"short|unknown"}[10m])) > 0
        labels: {severity: warn}
        annotations:
          summary: "some purges did not reach the requested level in time"
          description: "shoal invalidations ID shows their level, and which nodes are missing."
      - alert: ShoalManyRefused
        expr: >
          sum by (instance) (rate(shoal_requests_total{tier="edge",verdict="refused"}[5m]))
          / sum by (instance) (rate(shoal_requests_total{tier="edge"}[5m])) > 0.2
        for: 15m
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} refuses more than one request in five"
          description: "Usually they are for hosts that no site has: see shoal get."
      - alert: ShoalAccessLogIncomplete
        expr: sum by (instance, reason) (increase(shoal_access_log_lost_total[10m])) > 0
        labels: {severity: warn}
        annotations:
          summary: "requests are missing in the access logs of {{ $labels.instance }}"
          description: "If the reason is 'disk', free some space; if 'behind', add an edge."
      - alert: ShoalLogLinesDropped
        expr: increase(shoal_log_lines_dropped_total[10m]) > 0
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} writes its log faster than it is taken"
          description: "Lines are missing. Log less (--log-level), or make the reader faster."
