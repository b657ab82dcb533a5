# development: all roles in one pod. cluster: controllers, brokers and gateways apart.
mode: cluster

image:
  repository: barnabas
  tag: ""            # default: the chart's appVersion
  digest: ""         # sha256:…, in place of the tag: pods then never run another image
  pullPolicy: IfNotPresent
imagePullSecrets: []

storageClassName: "" # of all volumes, unless a role has its own; empty: the default class of the cluster
ipFamilyPolicy: ""   # of all Services, such as PreferDualStack; pods listen by IPv4 and IPv6

# OpenShift chooses users and groups itself: there these three ids are left out. null leaves out any key elsewhere.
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

# Any further field of all pods, such as runtimeClassName or dnsConfig, and of their containers, such as livenessProbe. Roles
# have the same keys. Maps are merged with what the chart gives, lists take its place.
podSpec: {}
containerSpec: {}

# The cluster's id, 22 characters of base64url; made from namespace and release name when empty.
clusterId: ""

clusterDomain: cluster.local
logLevel: info

# Configuration keys for every role that knows them, Kafka's names (docs/configuration.md).
config: {}

# TLS on every listener. Choose it before the cluster is founded: nodes with and without it do not find each other.
# Between nodes a certificate of the same authority is enough: let the authority sign for nodes alone.
tls:
  enabled: false
  # A Secret with tls.key, tls.crt and ca.crt. Its names are those that cert-manager.yaml asks for.
  secretName: ""
  # Or cert-manager makes it.
  certManager:
    enabled: false
    issuerRef: {}      # { kind: Issuer, name: my-ca }
    duration: 2160h
    renewBefore: 720h
    # Names and addresses by which clients outside Kubernetes connect. Host names in the external-dns annotation of
    # gateway.service and postgres.service are added automatically.
    dnsNames: []
    ipAddresses: []
  # none, requested or required: certificates of clients. Nodes always show theirs.
  clientAuth: none
  # HTTP has TLS with http.ssl.enable: true in config: the console, metrics, and probes, which never need a certificate.

# Clients name themselves by password. Needs tls.enabled.
auth:
  enabled: false
  mechanisms: PLAIN,SCRAM-SHA-512
  # A Secret whose key "users" lists some: "admin:secret,alice:hush". Further ones: barnabas users. The chart's own jobs
  # use the first. Pods read it as they start: after a change run helm upgrade, which restarts them in order, or with
  # tools that render without asking Kubernetes (Argo CD) kubectl rollout restart.
  secretName: ""
  superUsers: User:admin
  # Access rules (barnabas acls) decide what they may do.
  authorizer: true
  # Certificates log in as well as passwords. The operator issues them to users with authentication.type tls.
  certificates:
    enabled: false
    # The authority that signs them, and no nodes: a Secret with tls.crt, tls.key and ca.crt. Empty: the operator makes one.
    caSecret: ""
    days: 365          # renewed once a third of this is left

# Encrypts what controllers and brokers store (docs/security.md#encryption-at-rest).
encryption:
  # A Secret whose key "keys" has NAME=KEY lines, the newest first. After a change: as for auth.secretName.
  secretName: ""

# Annotations without a name, such as eks.amazonaws.com/role-arn, imply create.
serviceAccount:
  create: false
  name: ""
  annotations: {}

# Who may connect. Pods of the release always may.
networkPolicy:
  enabled: false
  clients: []          # NetworkPolicyPeers that reach brokers and gateways; empty: everyone
  monitoring: []       # and the ports for metrics and probes; empty: everyone

# For the Prometheus Operator and Grafana's sidecar. Pods also have prometheus.io annotations.
monitoring:
  # podMonitor.tlsConfig: with http.ssl.enable, what its endpoint needs further, such as cert and keySecret.
  podMonitor: { enabled: false, interval: 15s, labels: {}, tlsConfig: {} }
  rules: { enabled: false, labels: {} }
  dashboards: { enabled: false, labels: { grafana_dashboard: "1" } }

development:
  storage: 10Gi
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 2Gi }

# What all roles have:
#   nodeSelector, tolerations, affinity, priorityClassName   where pods run
#   spread                                                   over machines and zones: ScheduleAnyway or DoNotSchedule
#   podLabels, podAnnotations; annotations                   of the pods; of their Deployment or StatefulSet
#   env, envFrom, volumes, volumeMounts, lifecycle           added to the container
#   sidecars, initContainers                                 added to the pod
#   podSpec, containerSpec                                   as above, for this role
#   files                                                    texts by file name, put into /etc/barnabas
controller:
  replicas: 3        # an odd number: 1, 3 or 5
  # How many found the cluster: the pods from 0 on that begin on an empty disk as its first voters. An upgrade of a
  # cluster that runs leaves them out by itself. Tools that render without asking Kubernetes (Argo CD) cannot see that
  # it runs: set 0 there once it does, and never raise it.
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
  # Brokers in each pod, a process each: one uses about one CPU (docs/operations.md#run-multiple-brokers-per-machine). The
  # resources below are for all of them. Before you lower it, decommission the last ones.
  perPod: 1
  config: {}
  files: {}
  disks: 1           # volumes of each broker, among which its partitions are spread
  storage: 50Gi      # of each volume
  storageClassName: ""
  terminationGracePeriodSeconds: 120
  resources:
    requests: { cpu: "1", memory: 1Gi }
    limits: { memory: 4Gi }
  nodeSelector: {}
  tolerations: []
  spread: { host: ScheduleAnyway, zone: ScheduleAnyway }
  # The label of a machine that becomes broker.rack, such as topology.kubernetes.io/zone: replicas of a partition then
  # stand in different zones. Needs the right to read nodes, which the chart asks for.
  rackFromNodeLabel: ""
  # Fewer replicas: an upgrade empties the brokers that go, and fails if it cannot. Tools that render without asking
  # Kubernetes need the earlier number here, for that upgrade.
  shrinkFrom: 0
  # When `barnabas rebalance` evens out what brokers carry, such as "0 3 * * *"; empty: never.
  rebalance:
    schedule: ""
    arguments: ["--throttle=50000000"]
  # A port for clients of Apache Kafka (docs/kafka-clients.md): they begin at RELEASE-broker:9092, and go to the broker that
  # leads a partition. external: all of them use the addresses of broker.external, those in Kubernetes too.
  kafka:
    enabled: false
    external: false
    firstNodePort: 31800 # with type NodePort
  # Clients outside of Kubernetes reach each broker at an address of its own.
  external:
    enabled: false
    type: LoadBalancer # LoadBalancer, NodePort or Ingress
    # Brokers are RELEASE-broker-N.DOMAIN. With NodePort: the name of all machines; empty: each machine's address.
    domain: ""
    port: 7702         # that clients use; 443 is usual with Ingress
    firstNodePort: 31700
    annotations: {}
    ingressClassName: ""

gateway:
  replicas: 2
  config: {}
  terminationGracePeriodSeconds: 30
  # How long a gateway that is to stop serves on, no longer ready: until all load balancers leave it out.
  drainSeconds: 5
  resources:
    requests: { cpu: 500m, memory: 256Mi }
    limits: { memory: 1Gi }
  nodeSelector: {}
  tolerations: []
  spread: { host: ScheduleAnyway, zone: ScheduleAnyway }
  service:
    type: ClusterIP
    annotations: {}
  # An Ingress for gRPC clients outside of Kubernetes (docs/proxies.md).
  ingress:
    enabled: false
    host: ""
    tlsSecretName: ""    # the certificate for that host; empty: the controller's default certificate
    controller: nginx    # nginx (ingress-nginx), traefik or other: selects the annotations that gRPC streams need
    ingressClassName: "" # default: the controller's name
    annotations: {}      # added to those of the chart, and override them
  # Or a GRPCRoute of the Gateway API.
  grpcRoute:
    enabled: false
    parentRefs: []       # [{ name: public, namespace: gateways }]
    hostnames: []
    annotations: {}
  # KEDA has no passwords. Where auth.enabled asks for them, it comes by port 7601, with a certificate that this authority
  # has signed: a Secret with ca.crt. Not the authority of tls, whose certificates make a node.
  keda: { caSecret: "" }

# Gateways for clients of Apache Kafka that cannot reach brokers, at RELEASE-kafka:9092 (docs/kafka-clients.md); others are
# better off with broker.kafka. Clients see each replica as a broker. TLS, certificates and passwords are those of tls and auth.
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
  # A load balancer for each. All clients then use these addresses, those in Kubernetes too: the share of a new replica
  # waits until its name resolves.
  external:
    enabled: false
    domain: ""         # gateways are RELEASE-kafka-N.DOMAIN
    port: 9092
    annotations: {}

# A port of the gateways for clients of PostgreSQL, at RELEASE-postgres:5432 (docs/sql.md). TLS, certificates and passwords
# are those of tls and auth.
postgres:
  enabled: false
  service:
    type: ClusterIP
    annotations: {}

# Workers of Connect at RELEASE-connect:8083 (docs/connect.md). With tls.enabled they answer by https; with auth.enabled to
# the first user of auth.secretName alone, who is also the workers' own.
connect:
  enabled: false
  replicas: 2
  config: {}           # a worker's keys: barnabas explain connect-worker
  terminationGracePeriodSeconds: 30
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 2Gi }
  nodeSelector: {}
  tolerations: []
  spread: { host: ScheduleAnyway, zone: ScheduleAnyway }

# Keeps topics, schemas and users as custom resources of this namespace declare them (docs/declared-state.md).
operator:
  enabled: false
  # Whether the release brings their definitions: only one release in a Kubernetes cluster can. They outlive it.
  customResources: true
  replicas: 1          # one works, the others wait for it to fail
  selector: ""         # labels of the resources, where a namespace has several clusters: cluster=shop
  intervalSeconds: 60  # after which everything is compared again
  clientBootstrap: ""  # host:port in the Secrets of users; empty: the gateways' service
  connectUrl: ""       # of a Connect worker, for connectors; empty: those of this release
  resources:
    requests: { cpu: 100m, memory: 128Mi }
    limits: { memory: 512Mi }
  nodeSelector: {}
  tolerations: []

# Pods that run for a short time: helm test, the jobs that rebalance or take brokers out, and the container that looks up a
# broker's rack. Of the keys above they have those about where pods run, podLabels, podAnnotations, env, podSpec, containerSpec.
jobs:
  resources:
    requests: { cpu: 100m, memory: 128Mi }
    limits: { memory: 512Mi }
