# The smallest cluster with separate roles, for evaluation: one replica of everything.
controller: { replicas: 1, founders: 1, storage: 1Gi }
broker: { replicas: 1, storage: 5Gi }
gateway: { replicas: 1 }
