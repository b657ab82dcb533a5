# "development" runs all roles in one pod. "cluster" runs controllers, brokers and gateways in separate pods.
mode: cluster

image:
  repository: barnabas
  tag: ""            # Defaults to the chart's appVersion.
  digest: ""         # Pins the image by digest (sha256:…) instead of by tag.
  pullPolicy: IfNotPresent
imagePullSecrets: []

storageClassName: "" # Storage class for all volumes, unless a role overrides it. Empty uses the cluster's default.
ipFamilyPolicy: ""   # IP family policy for all Services, such as PreferDualStack. Pods listen on IPv4 and IPv6.

# On OpenShift, which assigns users and groups itself, the three ids are omitted. Elsewhere, set a key to null to omit it.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  runAsNonRoot: true
  capabilities: { drop: [ALL] }
  seccompProfile: { type: RuntimeDefault }

# Additional fields for all pods (podSpec), such as runtimeClassName or dnsConfig, and for their containers (containerSpec),
# such as livenessProbe. Each role has the same keys. Maps are merged with the chart's values; lists replace them.
podSpec: {}
containerSpec: {}

# The cluster id: 22 characters of base64url. If empty, it is derived from the namespace and release name.
clusterId: ""

clusterDomain: cluster.local
# How long DNS responses are cached, including negative ones. A rolling restart waits this long for each broker and controller.
dnsCacheSeconds: 30
# Also reject changes that remove brokers or controllers without Helm's hooks, such as kubectl scale. Needs Kubernetes 1.30,
# and permission to create a Role and a ValidatingAdmissionPolicy, which is cluster-scoped.
shrinkPolicy: false
logLevel: info

# Configuration keys, by their Kafka names, applied to every role that supports them (docs/configuration.md).
config: {}

# TLS on every listener. Decide before you bootstrap the cluster: nodes with and without TLS cannot communicate.
# Nodes trust any certificate from the same CA as a peer, so use a CA that signs only node certificates.
tls:
  enabled: false
  # A Secret with tls.key, tls.crt and ca.crt. The certificate must cover the names listed in cert-manager.yaml.
  secretName: ""
  # Alternatively, let cert-manager issue the certificate.
  certManager:
    enabled: false
    issuerRef: {}      # For example, { kind: Issuer, name: my-ca }
    duration: 2160h
    renewBefore: 720h
    # Names and addresses that clients outside Kubernetes connect to. Host names in the external-dns annotation of
    # gateway.service and postgres.service are added automatically.
    dnsNames: []
    ipAddresses: []
  # Client certificate authentication: none, requested or required. Nodes always present their certificates.
  clientAuth: none
  # For HTTPS on the console, metrics and probes, set http.ssl.enable: true in config. Probes never need a certificate.

# Password authentication for clients. Requires tls.enabled.
auth:
  enabled: false
  mechanisms: PLAIN,SCRAM-SHA-512
  # A Secret whose key "users" lists the initial users: "admin:secret,alice:hush". Add more with `barnabas users`. The
  # chart's own jobs use the first user. Nodes reload the Secret. After you change the first user, run helm upgrade, which
  # restarts Connect, the operator and the gateways that call Connect; with Argo CD, run kubectl rollout restart instead.
  # If a password ends with a comma or has a colon after one, use JSON: {"admin": "a,b:c"}.
  secretName: ""
  superUsers: User:admin
  # Enforce ACLs (`barnabas acls`).
  authorizer: true
  # Metrics contain the names of all topics and groups. With requireCredentials, brokers and gateways serve them only to
  # users with DESCRIBE on the cluster. The PodMonitor takes its user from secretName, with the keys username and password.
  metrics: { requireCredentials: false, secretName: "" }
  # Accept the service account tokens that pods project for this audience (docs/security.md#workload-identity).
  serviceAccounts: { enabled: false, audience: "" }
  # Accept client certificates as well as passwords. The operator issues them to users with authentication.type tls.
  certificates:
    enabled: false
    # The CA for user certificates, which must not sign node certificates: a Secret with tls.crt, tls.key and ca.crt.
    # If empty, the operator creates one.
    caSecret: ""
    days: 365          # Validity period. Certificates are renewed when a third of it remains.

# Encryption at rest for controllers and brokers (docs/security.md#encryption-at-rest).
encryption:
  # A Secret whose key "keys" has NAME=KEY lines, newest first. Running pods follow its changes.
  secretName: ""

# Setting annotations, such as eks.amazonaws.com/role-arn, without setting name implies create: true.
serviceAccount:
  create: false
  name: ""
  annotations: {}

# Restricts incoming connections. Pods of this release can always connect.
networkPolicy:
  enabled: false
  clients: []          # NetworkPolicyPeers that may reach brokers and gateways. Empty allows all.
  monitoring: []       # NetworkPolicyPeers that may reach the metrics and probe ports. Empty allows all.

# Resources for the Prometheus Operator and Grafana's sidecar. Pods also have prometheus.io annotations.
monitoring:
  # podMonitor.tlsConfig: additional TLS settings for the endpoint with http.ssl.enable, such as cert and keySecret.
  podMonitor: { enabled: false, interval: 15s, labels: {}, tlsConfig: {} }
  rules: { enabled: false, labels: {} }
  dashboards: { enabled: false, labels: { grafana_dashboard: "1" } }

development:
  storage: 10Gi
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 2Gi }

# Every role accepts these keys:
#   nodeSelector, tolerations, affinity, priorityClassName   pod scheduling;
#   spread                                                   spreading over hosts and zones (ScheduleAnyway or DoNotSchedule);
#   podLabels, podAnnotations; annotations                   metadata of the pods, and of their Deployment or StatefulSet;
#   env, envFrom, volumes, volumeMounts, lifecycle           added to the container;
#   sidecars, initContainers                                 added to the pod;
#   podSpec, containerSpec                                   as above, for this role;
#   files                                                    file contents by name, mounted in /etc/barnabas.
controller:
  replicas: 3        # An odd number: 1, 3 or 5.
  # The number of initial voters: the pods, counted from 0, that bootstrap the quorum if all their disks are empty.
  # Upgrading a running cluster with Helm or Flux disables bootstrapping, and so does 0.
  founders: 3
  config: {}
  storage: 5Gi
  storageClassName: ""
  terminationGracePeriodSeconds: 30
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { memory: 1Gi }
  nodeSelector: {}
  tolerations: []
  spread: { host: ScheduleAnyway, zone: ScheduleAnyway }

broker:
  replicas: 3
  # Broker processes per pod. Each uses about one CPU (docs/operations.md#run-multiple-brokers-per-machine). The
  # resources below are shared by all of them.
  perPod: 1
  config: {}
  files: {}
  disks: 1           # Volumes per broker. Its partitions are spread across them.
  storage: 50Gi      # Size of each volume.
  storageClassName: ""
  terminationGracePeriodSeconds: 120
  # How long a terminating broker keeps serving before it hands over its partitions. When all roles restart at once, this
  # lets the controllers finish their own handover first.
  drainSeconds: 5
  resources:
    requests: { cpu: "1", memory: 1Gi }
    limits: { memory: 4Gi }
  nodeSelector: {}
  tolerations: []
  spread: { host: ScheduleAnyway, zone: ScheduleAnyway }
  # The node label to use as broker.rack, such as topology.kubernetes.io/zone, so that a partition's replicas are placed
  # in different zones. Requires permission to read nodes, which the chart requests.
  rackFromNodeLabel: ""
  # When you lower replicas, the upgrade decommissions the removed brokers, and fails if it cannot. With tools that render
  # the chart offline, set this to the previous replica count for an upgrade that removes brokers or controllers. It may stay set.
  shrinkFrom: 0
  # Runs `barnabas rebalance` on a cron schedule, such as "0 3 * * *", to balance broker load. An empty schedule disables it.
  rebalance:
    schedule: ""
    arguments: ["--throttle=50000000"]
  # A listener for Apache Kafka clients (docs/kafka-clients.md), which bootstrap from RELEASE-broker:9092 and then connect to
  # partition leaders. With external: true, all clients use the addresses of broker.external, even those inside Kubernetes.
  kafka:
    enabled: false
    external: false
    firstNodePort: 31800 # Used if broker.external.type is NodePort.
  # Gives each broker its own address for clients outside Kubernetes.
  external:
    enabled: false
    type: LoadBalancer # LoadBalancer, NodePort or Ingress
    # Brokers are RELEASE-broker-N.DOMAIN. With NodePort, this is one name for all nodes; empty uses each node's address.
    domain: ""
    port: 7702         # The port that clients connect to; usually 443 with Ingress.
    firstNodePort: 31700
    annotations: {}
    ingressClassName: ""

gateway:
  replicas: 2
  config: {}
  terminationGracePeriodSeconds: 30
  # How long a terminating gateway keeps serving after it becomes unready, so that all load balancers can remove it.
  drainSeconds: 5
  resources:
    requests: { cpu: 500m, memory: 256Mi }
    limits: { memory: 1Gi }
  nodeSelector: {}
  tolerations: []
  spread: { host: ScheduleAnyway, zone: ScheduleAnyway }
  # With broker.rackFromNodeLabel, gateways look up their zone too, and read from replicas in it.
  readFromZone: true
  service:
    type: ClusterIP
    # Sends clients to a gateway in their zone, if one is ready. Needs Kubernetes 1.31. Empty uses all gateways alike.
    trafficDistribution: PreferClose
    annotations: {}
    appProtocol: ""      # Of the gRPC port, for a proxy that needs another value. Empty is grpc, or https with TLS.
  # An Ingress for gRPC clients outside Kubernetes (docs/proxies.md).
  ingress:
    enabled: false
    host: ""
    tlsSecretName: ""    # The certificate for the host. Empty uses the ingress controller's default certificate.
    controller: nginx    # nginx (ingress-nginx), traefik or other. Selects the annotations that gRPC streams need.
    ingressClassName: "" # Defaults to the ingress controller's name.
    annotations: {}      # Merged with the chart's annotations, and take precedence.
  # Alternatively, a Gateway API GRPCRoute.
  grpcRoute:
    enabled: false
    parentRefs: []       # For example, [{ name: public, namespace: gateways }]
    hostnames: []
    annotations: {}
  # KEDA does not support passwords. With auth.enabled, it connects to port 7601 with a certificate signed by this CA, a
  # Secret with ca.crt. Do not use the CA from tls, because its certificates authenticate as nodes.
  keda: { caSecret: "" }
  # Single sign-on for the console by OpenID Connect (docs/console.md#single-sign-on). It also enables the console.
  sso:
    enabled: false
    issuerUrl: ""
    clientId: ""
    redirectUrl: ""      # https://HOST/console/oidc/callback, as registered at the provider.
    # A Secret with the keys session-secret (32 or more random characters) and, unless the client is public, client-secret.
    secretName: ""
    scopes: openid,profile,email
    userClaim: sub       # The claim that becomes the principal.
    groupsClaim: groups

# Gateways at RELEASE-kafka:9092 for Apache Kafka clients that cannot reach brokers (docs/kafka-clients.md). Otherwise, prefer
# broker.kafka. Clients see each replica as a broker. The settings in tls and auth apply.
kafka:
  enabled: false
  replicas: 2
  config: {}
  terminationGracePeriodSeconds: 30
  drainSeconds: 5
  resources:
    requests: { cpu: 500m, memory: 256Mi }
    limits: { memory: 1Gi }
  nodeSelector: {}
  tolerations: []
  spread: { host: ScheduleAnyway, zone: ScheduleAnyway }
  # One load balancer per gateway. All clients then use these addresses, even those inside Kubernetes, so a new replica's
  # share of the traffic waits until its name resolves.
  external:
    enabled: false
    domain: ""         # Gateways are RELEASE-kafka-N.DOMAIN.
    port: 9092
    annotations: {}

# A gateway listener for PostgreSQL clients, at RELEASE-postgres:5432 (docs/sql.md). The settings in tls and auth apply.
postgres:
  enabled: false
  service:
    type: ClusterIP
    annotations: {}

# Push delivery of queues by all gateways (docs/durable-calls.md#allowed-destinations).
push:
  allowedDestinations: []  # Host names, *.DOMAIN, addresses and CIDR ranges, each with an optional :PORT. Empty allows none.

# Connect workers, at RELEASE-connect:8083 (docs/connect.md). With tls.enabled they serve HTTPS. With auth.enabled they accept
# only the first user of auth.secretName, and also authenticate to the cluster as that user.
connect:
  enabled: false
  replicas: 2
  config: {}           # Worker configuration; see `barnabas explain connect-worker`.
  terminationGracePeriodSeconds: 30
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 2Gi }
  nodeSelector: {}
  tolerations: []
  spread: { host: ScheduleAnyway, zone: ScheduleAnyway }

# Reconciles topics, schemas and users with the custom resources in this namespace (docs/declared-state.md).
operator:
  enabled: false
  # Install the CRDs. Only one release per Kubernetes cluster can do so. The CRDs are kept when it is uninstalled.
  customResources: true
  replicas: 1          # One replica is active; the others are standbys.
  selector: ""         # Label selector for the resources, such as cluster=shop, if the namespace has several clusters.
  intervalSeconds: 60  # Interval between full reconciliations.
  clientBootstrap: ""  # The host:port written to users' Secrets. Empty uses the gateway Service.
  connectUrl: ""       # URL of a Connect worker, for managing connectors. Empty uses this release's workers.
  resources:
    requests: { cpu: 100m, memory: 128Mi }
    limits: { memory: 512Mi }
  nodeSelector: {}
  tolerations: []

# Short-lived workloads: helm test, the rebalance and decommission jobs, and the container that looks up a pod's rack.
# They accept the scheduling keys above, and podLabels, podAnnotations, env, podSpec and containerSpec.
jobs:
  resources:
    requests: { cpu: 100m, memory: 128Mi }
    limits: { memory: 512Mi }
