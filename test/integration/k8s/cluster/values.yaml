# The release under test. Probes, timeouts and memory limits keep the chart's defaults.
# The roles request a tenth of their default CPU, to fit a small machine.
tls: { enabled: true, secretName: tls }
auth: { enabled: true, secretName: users }
config:
  auto.create.topics.enable: false
  http.ssl.enable: true
controller:
  storage: 1Gi
  resources: { requests: { cpu: 25m } }
broker:
  storage: 2Gi
  resources: { requests: { cpu: 100m, memory: 256Mi } }
  rackFromNodeLabel: kubernetes.io/os
  kafka: { enabled: true }
gateway:
  resources: { requests: { cpu: 50m } }
connect:
  enabled: true
  replicas: 1
  resources: { requests: { cpu: 50m, memory: 256Mi } }
