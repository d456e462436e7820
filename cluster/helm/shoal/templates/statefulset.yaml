{{- $tlsSecret := include "shoal.tlsSecret" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "shoal.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-mesh
  replicas: {{ .Values.replicas }}
  podManagementPolicy: {{ include "shoal.podManagementPolicy" . }}
  selector:
    matchLabels: {{- include "shoal.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "shoal.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "shoal.config" . | sha256sum }}
        {{- if not (include "shoal.givenAdminTokenSecret" .) }}
        {{- $token := list . (include "shoal.adminTokenSecret" .) "token" }}
        checksum/token: {{ include "shoal.generated" $token | sha256sum }}
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "shoal.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.preStopSeconds .Values.drainSeconds 15 }}
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "shoal.labels" . | nindent 14 }}
      containers:
        - name: shoal
          {{- include "shoal.image" . | nindent 10 }}
          # Secrets are links that the group can read, but only the node may read its token file.
          command: ["/bin/sh", "-c"]
          args:
            - |
              read -r token < /secret/token || [ -n "$token" ] || exit 1
              umask 077 && echo "$token" > "$SHOAL_ADMIN_TOKEN_FILE"
              case $POD_IP in
                *:*) pod="[$POD_IP]" any="[::]" ;;
                *) pod=$POD_IP any=0.0.0.0 ;;
              esac
              set -- --listen="$pod:7400" --http="$any:8080" --admin-listen="$any:7480"
              {{- if .Values.https.enabled }}
              set -- "$@" --https="$any:8443"
              {{- end }}
              {{- if .Values.bootstrap }}
              if [ "$SHOAL_NAME" = {{ .Release.Name }}-0 ]; then
                set -- "$@" --bootstrap{{ with .Values.leaseSeconds }} --lease={{ . }}{{ end }}
              fi
              {{- end }}
              exec shoal node "$@"
          env:
            - name: SHOAL_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: SHOAL_CONFIG, value: /config/node.toml}
            - {name: SHOAL_ADMIN_TOKEN_FILE, value: /run/shoal/admin.token}
            - {name: SHOAL_LOG_FORM, value: json}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            {{- with .Values.advertise }}
            - {name: SHOAL_ADVERTISE, value: {{ quote . }}}
            {{- end }}
          ports:
            - {name: mesh, containerPort: 7400, protocol: UDP}
            - {name: http, containerPort: 8080}
            - {name: admin, containerPort: 7480}
            {{- if .Values.https.enabled }}
            - {name: https, containerPort: 8443}
            - {name: http3, containerPort: 8443, protocol: UDP}
            {{- end }}
          # A pod opens its admin port once it has a certificate, for which it may need other pods.
          startupProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 2
            failureThreshold: 450
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            failureThreshold: 2
          {{- if and .Values.preStopSeconds (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}
          lifecycle:
            preStop:
              sleep: {seconds: {{ .Values.preStopSeconds }}}
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /config, readOnly: true}
            {{- if $tlsSecret }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
            {{- range $index, $secret := .Values.https.certificateSecrets }}
            - {name: https-{{ $index }}, mountPath: /https/{{ $secret }}, readOnly: true}
            {{- end }}
            {{- include "shoal.volumeMounts" . | nindent 12 }}
      volumes:
        - name: config
          configMap: {name: {{ .Release.Name }}-config}
        {{- if $tlsSecret }}
        - name: tls
          secret: {secretName: {{ $tlsSecret }}, defaultMode: 288}
        {{- end }}
        {{- range $index, $secret := .Values.https.certificateSecrets }}
        - name: https-{{ $index }}
          secret: {secretName: {{ $secret }}, defaultMode: 288}
        {{- end }}
        {{- include "shoal.volumes" . | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- if .Values.storage.className }}
        storageClassName: {{ .Values.storage.className }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
