# Five brokers across three zones, with TLS, passwords, ACLs, monitoring, Connect workers, topics and users as custom
# resources, and clients outside Kubernetes.
# Requires cert-manager with an Issuer "barnabas-ca", the Prometheus Operator, and a Secret:
#   kubectl create secret generic barnabas-users --from-literal=users=admin:SECRET
tls:
  enabled: true
  certManager:
    enabled: true
    issuerRef: { kind: Issuer, name: barnabas-ca }
auth:
  enabled: true
  secretName: barnabas-users
shrinkPolicy: true

config:
  auto.create.topics.enable: false
  http.ssl.enable: true

controller:
  storageClassName: fast
  spread: { host: DoNotSchedule, zone: ScheduleAnyway }

broker:
  replicas: 5
  storage: 500Gi
  storageClassName: fast
  rackFromNodeLabel: topology.kubernetes.io/zone
  spread: { host: DoNotSchedule, zone: DoNotSchedule }
  terminationGracePeriodSeconds: 300
  resources:
    requests: { cpu: "2", memory: 8Gi }
    limits: { memory: 16Gi }
  external:
    enabled: true
    type: LoadBalancer
    domain: example.com
  # For applications that use Kafka clients.
  kafka: { enabled: true, external: true }

gateway:
  replicas: 3
  service: { type: LoadBalancer }

connect:
  enabled: true

operator:
  enabled: true
  replicas: 2

networkPolicy:
  enabled: true

monitoring:
  podMonitor: { enabled: true }
  rules: { enabled: true }
  dashboards: { enabled: true }
