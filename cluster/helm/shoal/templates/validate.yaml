{{- /* Combinations of values that cannot work. values.schema.json checks each value alone. */}}
{{- if not (hasKey .Values "https") }}
{{- fail "--reuse-values drops the defaults of this chart version: use --reset-then-reuse-values" }}
{{- end }}
{{- $tlsSecret := include "shoal.tlsSecret" . }}
{{- with .Values }}
{{- if and (not .bootstrap) (not .seeds) (not $tlsSecret) }}
{{- fail "bootstrap is false: set seeds to nodes of the mesh that this release joins" }}
{{- end }}
{{- if and (not .bootstrap) (not .joinSecret) (not $tlsSecret) }}
{{- fail "bootstrap is false: set joinSecret to a copy of the first release's join Secret" }}
{{- end }}
{{- if and .bootstrap (eq (join "," .tiers) "edge") }}
{{- fail "edges cannot form a mesh: add a tier, or set bootstrap=false, seeds and joinSecret" }}
{{- end }}
{{- if and .proxyProtocol (not .trustedProxies) }}
{{- fail "proxyProtocol needs trustedProxies: the addresses that send its header" }}
{{- end }}
{{- if and .serviceMonitor.enabled (not .serviceMonitor.secret) }}
{{- fail "serviceMonitor needs a Secret with the keys ca.pem and token: once the mesh runs, make a token with `shoal token create prometheus --can read`, and set serviceMonitor.secret" }}
{{- end }}
{{- if and .https.certificateSecrets (not .https.enabled) }}
{{- fail "https.certificateSecrets needs https.enabled=true" }}
{{- end }}
{{- if and .https.enabled (eq (int .https.port) (int .service.port)) }}
{{- fail "https.port and service.port must differ" }}
{{- end }}
{{- if and .service.externalTrafficPolicy (eq .service.type "ClusterIP") }}
{{- fail "service.externalTrafficPolicy needs service.type LoadBalancer or NodePort" }}
{{- end }}
{{- if and .advertise (gt (int .replicas) 1) (not (contains "$(" .advertise)) }}
{{- fail "advertise must differ between pods: use $(SHOAL_NAME) in it" }}
{{- end }}
{{- if .diskGiB }}
{{- $gib := dict "Gi" 1.0 "Ti" 1024.0 "Mi" 0.0009765625 "G" 0.9313 "T" 931.3 "M" 0.0009313 }}
{{- $unit := regexFind "[a-zA-Z]*$" .storage.size }}
{{- $size := mulf (trimSuffix $unit .storage.size) (get $gib $unit | default 0) }}
{{- /* ext4 takes about 2 % for itself, and may keep 5 % for root. Volumes cannot grow in an upgrade. */}}
{{- $needed := add .diskGiB 2 (ternary 0 (div .diskGiB 12) $.Release.IsUpgrade) }}
{{- if lt $size (addf $needed) }}
{{- fail (printf "diskGiB needs a larger volume: set storage.size to %dGi" $needed) }}
{{- end }}
{{- end }}
{{- end }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$" .Release.Name) }}
{{- fail "nodes are named after the release: use up to 52 characters of a-z, 0-9 and -" }}
{{- end }}
