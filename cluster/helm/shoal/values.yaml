# One release is the nodes of one region. docs/operating/kubernetes.md explains all of this.
image:
  repository: shoal
  tag: ""                    # empty: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

replicas: 3
region: ""                   # empty: the name of the release; cannot be changed later
tiers: []                    # of edge, regional, shield; empty: all; cannot be changed later

# true: the first pod forms a new mesh. In all other releases set it to false, and set `seeds` and
# `joinSecret`.
bootstrap: true
seeds: []                    # HOST:PORT of nodes in other regions
leaseSeconds: ""             # 1 to 60, for a new mesh; empty: the nodes' default
raftDistance: ""             # lan or wan; empty: the nodes' default, which suits any distance

# Names of existing Secrets. The chart generates the first two if they are empty; with
# `helm template` or Argo CD, create them yourself.
joinSecret: ""               # key `secret`: 32 or more random characters
adminTokenSecret: ""         # key `token`: 16 or more random characters
tlsSecret: ""                # only for an offline CA: ca.pem, and POD.pem and POD.key of each pod

# How nodes in other clusters reach these pods, if not at the pods' addresses.
hostNetwork: false
advertise: ""                # such as $(SHOAL_NAME).eu.example.org:7400

# A file for `shoal apply`, which a Job applies after each install and upgrade:
# --set-file sites=site.toml
sites: ""

memoryMiB: 1024
diskGiB: 0                   # disk cache on the pod's volume; 0: none
resources:
  requests: {cpu: "1", memory: 1536Mi}
  limits: {memory: 2Gi}
storage:
  size: 2Gi                  # at least diskGiB, a twelfth more, and 2Gi
  className: ""

preStopSeconds: 5            # a stopping pod accepts connections until load balancers have noticed
drainSeconds: 30             # then it finishes running responses for up to this long

service:                     # for viewers
  type: LoadBalancer
  port: 80
  annotations: {}
  externalTrafficPolicy: ""  # empty: Local for a LoadBalancer, which keeps the viewer's address
trustedProxies: []           # CIDRs of proxies that name the viewer in X-Forwarded-For
proxyProtocol: false         # true: they send the PROXY protocol instead

https:
  enabled: false
  port: 443
  http3: true                # also UDP; the load balancer must support both protocols
  certificateSecrets: []     # Secrets of type kubernetes.io/tls, such as cert-manager's

serviceMonitor:              # for the Prometheus Operator
  enabled: false
  interval: 30s
  labels: {}
  secret: ""                 # a Secret with the mesh's ca.pem, and a token that only reads
  tlsConfig: {}              # empty: nodes are verified with that ca.pem

extraConfig: ""              # lines for node.toml, with dotted keys: log.level = "warn"
extraEnv: []                 # these four also apply to the Job
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
