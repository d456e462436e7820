{{- define "shoal.labels" -}}
app.kubernetes.io/name: shoal
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "shoal.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- with .Values.extraEnvFrom }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* What the pods of nodes and of the Job have in common. */}}
{{- define "shoal.pod" -}}
automountServiceAccountToken: false
# A Service called shoal would set variables that begin with SHOAL_.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}
{{ $key }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}

{{- define "shoal.volumes" -}}
- name: join
  secret: {secretName: {{ include "shoal.joinSecret" . }}, defaultMode: 288}
- name: token
  secret: {secretName: {{ include "shoal.adminTokenSecret" . }}, defaultMode: 288}
- name: run
  emptyDir: {medium: Memory}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "shoal.volumeMounts" -}}
- {name: join, mountPath: /join, readOnly: true}
- {name: token, mountPath: /secret, readOnly: true}
- {name: run, mountPath: /run/shoal}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/*
The Secret with certificates from an offline CA, if any. Chart 0.1 had the default shoal-tls, which
a release that was installed with it goes on using.
*/}}
{{- define "shoal.tlsSecret" -}}
{{- if .Values.tlsSecret }}
{{- .Values.tlsSecret }}
{{- else }}
{{- $files := (lookup "v1" "Secret" .Release.Namespace "shoal-tls").data | default dict }}
{{- if hasKey $files (printf "%s-0.key" .Release.Name) }}shoal-tls{{ end }}
{{- end }}
{{- end }}

{{/* The user's Secret with the admin token, if any. Chart 0.1 had the default shoal-admin. */}}
{{- define "shoal.givenAdminTokenSecret" -}}
{{- if .Values.adminTokenSecret }}
{{- .Values.adminTokenSecret }}
{{- else if include "shoal.tlsSecret" . }}shoal-admin
{{- end }}
{{- end }}

{{- define "shoal.adminTokenSecret" -}}
{{ include "shoal.givenAdminTokenSecret" . | default (printf "%s-admin-token" .Release.Name) }}
{{- end }}

{{- define "shoal.joinSecret" -}}
{{ .Values.joinSecret | default (printf "%s-join" .Release.Name) }}
{{- end }}

{{/*
The value of a generated Secret in base64, for (list $ NAME KEY): the one in the cluster, or a
random one that is the same throughout one rendering.
*/}}
{{- define "shoal.generated" -}}
{{- $root := index . 0 }}
{{- $name := index . 1 }}
{{- $memo := printf "generated %s" $name }}
{{- if not (hasKey $root.Release $memo) }}
{{- $data := (lookup "v1" "Secret" $root.Release.Namespace $name).data | default dict }}
{{- $_ := set $root.Release $memo (get $data (index . 2) | default (randAlphaNum 48 | b64enc)) }}
{{- end }}
{{- get $root.Release $memo }}
{{- end }}

{{/*
After the loss of all pods, none is ready until a quorum runs, so they must start together. The
field is immutable, and chart 0.1 had OrderedReady.
*/}}
{{- define "shoal.podManagementPolicy" -}}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- dig "spec" "podManagementPolicy" "Parallel" $existing }}
{{- end }}

{{- define "shoal.hasEdge" -}}
{{ if or (not .Values.tiers) (has "edge" .Values.tiers) }}true{{ end }}
{{- end }}

{{/*
The first pod forms a mesh only when all of these have said that they are new. Three are named, so
that it also waits for those that have no address yet; more would restart all pods on each scaling.
*/}}
{{- define "shoal.seeds" -}}
{{- $service := printf "%s-mesh.%s.svc:7400" .Release.Name .Release.Namespace }}
{{- $seeds := append .Values.seeds $service }}
{{- range until (min 3 .Values.replicas | int) }}
{{- $seeds = append $seeds (printf "%s-%d.%s" $.Release.Name . $service) }}
{{- end }}
{{- toJson $seeds }}
{{- end }}

{{- define "shoal.config" -}}
{{- $tlsSecret := include "shoal.tlsSecret" . -}}
seeds = {{ include "shoal.seeds" . }}
data_dir = "/data"
join_secret_file = "/join/secret"
{{- if $tlsSecret }}
tls_dir = "/tls"
{{- end }}
{{- if or .Values.region (not $tlsSecret) }}
region = {{ .Values.region | default .Release.Name | quote }}
{{- end }}
{{- with .Values.tiers }}
tiers = {{ toJson . }}
{{- end }}
{{- with .Values.raftDistance }}
raft.distance = {{ quote . }}
{{- end }}
cache.memory_mib = {{ int .Values.memoryMiB }}
{{- with .Values.diskGiB }}
cache.disk = [{ size_gib = {{ int . }} }]
{{- end }}
http.drain_seconds = {{ int .Values.drainSeconds }}
{{- with .Values.trustedProxies }}
http.trusted_proxies = {{ toJson . }}
http.proxy_protocol = {{ $.Values.proxyProtocol }}
{{- end }}
{{- if .Values.https.enabled }}
https.public_port = {{ int .Values.https.port }}
https.certificate = [
{{- range .Values.https.certificateSecrets }}
  { chain = "/https/{{ . }}/tls.crt", key = "/https/{{ . }}/tls.key" },
{{- end }}
]
{{- end }}
{{ .Values.extraConfig }}
{{- end }}
