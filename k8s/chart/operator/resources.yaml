# Made by npm run gen from packages/tools/declarative-config/src/core/kinds.ts.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: topics.barnabas.internal
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: barnabas.internal
  scope: Namespaced
  names:
    kind: Topic
    listKind: TopicList
    plural: topics
    singular: topic
    categories:
      - barnabas
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Partitions
          jsonPath: .spec.partitions
          type: integer
        - name: Replication factor
          jsonPath: .spec.replicationFactor
          type: integer
        - name: Ready
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          type: string
        - name: Message
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          type: string
          priority: 1
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
      schema:
        openAPIV3Schema:
          type: object
          description: A topic in a Barnabas cluster.
          properties:
            spec:
              type: object
              description: Desired state of the topic. Omitted fields are left unchanged.
              properties:
                partitions:
                  type: integer
                  description: "Number of partitions. It can only be increased. Default: num.partitions."
                  minimum: 1
                  maximum: 1000000
                replicationFactor:
                  type: integer
                  description: "Number of replicas of each partition. Default: default.replication.factor."
                  minimum: 1
                  maximum: 32767
                config:
                  type: object
                  description: Topic configuration. Keys that are not listed are reset to their defaults.
                  properties:
                    cleanup.policy:
                      type: string
                      description: How old records are removed. delete removes them according to retention.ms and retention.bytes; compact
                        keeps only the latest record for each key. If empty, all records are kept. Must be delete,
                        compact, or both.
                    compression.gzip.level:
                      description: Compression level when compression.type is gzip. -1 uses the library’s default. Must be a whole number from
                        -1 to 9.
                      x-kubernetes-int-or-string: true
                    compression.type:
                      type: string
                      description: Compression codec for batches in the log. producer keeps the codec that the producer used. Must be one of
                        producer, uncompressed, gzip, snappy, lz4, zstd.
                      enum:
                        - producer
                        - uncompressed
                        - gzip
                        - snappy
                        - lz4
                        - zstd
                    compression.zstd.level:
                      description: Compression level when compression.type is zstd. Must be a whole number from 1 to 22.
                      x-kubernetes-int-or-string: true
                    delete.retention.ms:
                      description: How long in milliseconds a tombstone or a transaction marker is retained after it is first compacted. A
                        consumer must read the log from start to end within this time. Must be a whole number, at least
                        0.
                      x-kubernetes-int-or-string: true
                    file.delete.delay.ms:
                      description: Delay in milliseconds before the local files of a deleted topic are removed. A broker removes them without
                        delay when it restarts, or if it has not used the partition since startup. Must be a whole
                        number, at least 0.
                      x-kubernetes-int-or-string: true
                    flush.messages:
                      description: Number of records after which the log is synced to disk. 1 syncs every write before it is acknowledged.
                        Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    flush.ms:
                      description: Maximum time in milliseconds before written records are synced to disk. Must be a whole number, at least 0.
                      x-kubernetes-int-or-string: true
                    follower.replication.throttled.replicas:
                      type: string
                      description: Replicas, as partition:broker or *, whose fetches are limited to follower.replication.throttled.rate while
                        they catch up. Must be a comma-separated list, each * or partition:broker.
                    key.index.allow.added.partitions:
                      description: Allows a topic to have both a key index and added partitions. Key conditions and key lookups then miss the
                        records that a key has in its earlier partition. Must be true or false.
                      x-kubernetes-preserve-unknown-fields: true
                      enum:
                        - true
                        - false
                        - "true"
                        - "false"
                    key.index.enable:
                      description: Maintains a key index, used for conditional appends on a key and for looking up one key without scanning
                        its partition. Must be true or false.
                      x-kubernetes-preserve-unknown-fields: true
                      enum:
                        - true
                        - false
                        - "true"
                        - "false"
                    key.schema.validation:
                      type: string
                      description: Rejects records whose key does not begin with the id of a registered schema. With subject, the schema must
                        be registered under TOPIC-key; with registered, under any subject. Must be one of none, subject,
                        registered.
                      enum:
                        - none
                        - subject
                        - registered
                    leader.replication.throttled.replicas:
                      type: string
                      description: Replicas, as partition:broker or *, for which the leader limits replication to
                        leader.replication.throttled.rate while they catch up. Must be a comma-separated list, each * or
                        partition:broker.
                    local.retention.bytes:
                      description: Bytes per partition to keep on local disk when remote.storage.enable is set. Older records are read from
                        remote storage. -1 means no limit; -2 uses retention.bytes. Must be a whole number, at least -2.
                      x-kubernetes-int-or-string: true
                    local.retention.ms:
                      description: How long in milliseconds to keep records on local disk when remote.storage.enable is set. -1 means no
                        limit; -2 uses retention.ms. Must be a whole number, at least -2.
                      x-kubernetes-int-or-string: true
                    max.compaction.lag.ms:
                      description: Maximum time in milliseconds that a record remains uncompacted, regardless of min.cleanable.dirty.ratio.
                        Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    max.message.bytes:
                      description: Largest record batch that is accepted, in bytes, after compression. Must be a whole number, at least 0.
                      x-kubernetes-int-or-string: true
                    message.timestamp.after.max.ms:
                      description: How far a record’s timestamp may be ahead of the broker’s clock when message.timestamp.type is CreateTime.
                        Must be a whole number, at least 0.
                      x-kubernetes-int-or-string: true
                    message.timestamp.before.max.ms:
                      description: How far a record’s timestamp may be behind the broker’s clock when message.timestamp.type is CreateTime.
                        Must be a whole number, at least 0.
                      x-kubernetes-int-or-string: true
                    message.timestamp.type:
                      type: string
                      description: Whether a record’s timestamp is set by the producer (CreateTime) or by the broker on arrival
                        (LogAppendTime). Must be one of CreateTime, LogAppendTime.
                      enum:
                        - CreateTime
                        - LogAppendTime
                    min.cleanable.dirty.ratio:
                      type: number
                      description: Fraction of a log, from 0 to 1, that must be uncompacted before compaction runs. Must be a number from 0 to
                        1.
                    min.compaction.lag.ms:
                      description: Minimum time in milliseconds that a record remains uncompacted. Must be a whole number, at least 0.
                      x-kubernetes-int-or-string: true
                    min.insync.replicas:
                      description: Minimum number of in-sync replicas required to accept a write with acks=all. Must be a whole number, at
                        least 1.
                      x-kubernetes-int-or-string: true
                    remote.log.copy.disable:
                      description: Stops copying segments to remote storage while remote.storage.enable is set. Remote data remains readable,
                        and local data is kept according to retention.ms and retention.bytes. Must be true or false.
                      x-kubernetes-preserve-unknown-fields: true
                      enum:
                        - true
                        - false
                        - "true"
                        - "false"
                    remote.log.delete.on.disable:
                      description: Whether setting remote.storage.enable to false deletes the records that exist only in remote storage.
                        Otherwise they remain readable according to retention.ms and retention.bytes. Must be true or
                        false.
                      x-kubernetes-preserve-unknown-fields: true
                      enum:
                        - true
                        - false
                        - "true"
                        - "false"
                    remote.storage.enable:
                      description: "Enables tiered storage: closed segments are copied to the brokers’ remote.log.storage.location. Requires
                        cleanup.policy delete. Remote data remains readable if it is disabled later. Must be true or
                        false."
                      x-kubernetes-preserve-unknown-fields: true
                      enum:
                        - true
                        - false
                        - "true"
                        - "false"
                    retention.bytes:
                      description: Maximum bytes that each partition retains before its oldest records are deleted. -1 means no limit. Must be
                        a whole number, at least -1.
                      x-kubernetes-int-or-string: true
                    retention.ms:
                      description: How long in milliseconds records are retained. -1 means no limit. Must be a whole number, at least -1.
                      x-kubernetes-int-or-string: true
                    segment.bytes:
                      description: Segment size in bytes. Retention deletes whole segments. Must be a whole number, at least 1048576.
                      x-kubernetes-int-or-string: true
                    segment.jitter.ms:
                      description: Maximum jitter subtracted from segment.ms, so that partitions do not all roll segments at the same time.
                        Must be a whole number, at least 0.
                      x-kubernetes-int-or-string: true
                    segment.ms:
                      description: Time in milliseconds after which a new segment is rolled, even if the current one is not full. Must be a
                        whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    unclean.leader.election.enable:
                      description: Whether an out-of-sync replica may become leader when no in-sync replica is left. This restores
                        availability but loses records. Must be true or false.
                      x-kubernetes-preserve-unknown-fields: true
                      enum:
                        - true
                        - false
                        - "true"
                        - "false"
                    value.schema.validation:
                      type: string
                      description: Rejects records whose value does not begin with the id of a registered schema. With subject, the schema
                        must be registered under TOPIC-value; with registered, under any subject. Must be one of none,
                        subject, registered.
                      enum:
                        - none
                        - subject
                        - registered
                name:
                  type: string
                  description: "Name in the cluster, for names that are not valid in Kubernetes. Default: metadata.name."
                  minLength: 1
                deletionPolicy:
                  type: string
                  description: Whether the object in the cluster is retained or deleted when this resource is deleted.
                  enum:
                    - Retain
                    - Delete
                topicName:
                  type: string
                  description: Topic name in the cluster. Equivalent to spec.name.
                  minLength: 1
                replicas:
                  type: integer
                  description: Number of replicas of each partition. Equivalent to spec.replicationFactor.
                  minimum: 1
                  maximum: 32767
            status:
              type: object
              description: Status observed by the operator.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that the operator last processed.
                name:
                  type: string
                  description: The cluster object that this resource manages.
                secret:
                  type: string
                  description: Secret that holds the generated password or certificate.
                topicId:
                  type: string
                  description: Topic id (topics only).
                sourceClusterId:
                  type: string
                  description: Id of the source cluster (mirrors only).
                lag:
                  type: integer
                  format: int64
                  description: Lag of the group, sink connector or mirror at the last check, in records.
                connectorStatus:
                  type: object
                  description: State of the connector and its tasks, in Kafka Connect format (connectors only).
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  description: The Ready condition reports whether the cluster matches the spec.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
          x-kubernetes-validations:
            - rule: "(has(self.spec) && has(self.spec.name) ? self.spec.name : has(self.spec) && has(self.spec.topicName) ?
                self.spec.topicName : self.metadata.name) == (has(oldSelf.spec) && has(oldSelf.spec.name) ?
                oldSelf.spec.name : has(oldSelf.spec) && has(oldSelf.spec.topicName) ? oldSelf.spec.topicName :
                oldSelf.metadata.name)"
              message: spec.name cannot be changed, because the existing object would be orphaned. Delete this resource and create
                another.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: schemas.barnabas.internal
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: barnabas.internal
  scope: Namespaced
  names:
    kind: Schema
    listKind: SchemaList
    plural: schemas
    singular: schema
    categories:
      - barnabas
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Type
          jsonPath: .spec.type
          type: string
        - name: Ready
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          type: string
        - name: Message
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          type: string
          priority: 1
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
      schema:
        openAPIV3Schema:
          type: object
          description: A record schema, registered under a subject in the schema registry.
          properties:
            spec:
              type: object
              description: "Desired latest version of the subject. The resource name is the subject: TOPIC-value or TOPIC-key."
              properties:
                type:
                  type: string
                  description: "Schema type. Default: AVRO."
                  enum:
                    - AVRO
                    - JSON
                    - PROTOBUF
                schema:
                  type: string
                  description: Text of the schema.
                  minLength: 1
                  maxLength: 1000000
                references:
                  type: array
                  description: Schemas that this schema references.
                  maxItems: 100
                  items:
                    type: object
                    description: A schema reference.
                    properties:
                      name:
                        type: string
                        description: "Name used for the reference in the schema: a fully qualified type name, a URI or an import path."
                        minLength: 1
                      subject:
                        type: string
                        description: Subject of the referenced schema.
                        minLength: 1
                      version:
                        type: integer
                        description: "Version of the referenced schema. Default: the latest."
                        minimum: 1
                        maximum: 2147483647
                    required:
                      - name
                      - subject
                compatibility:
                  type: string
                  description: Compatibility level for new versions. If omitted, it is left unchanged.
                  enum:
                    - BACKWARD
                    - BACKWARD_TRANSITIVE
                    - FORWARD
                    - FORWARD_TRANSITIVE
                    - FULL
                    - FULL_TRANSITIVE
                    - NONE
                name:
                  type: string
                  description: "Name in the cluster, for names that are not valid in Kubernetes. Default: metadata.name."
                  minLength: 1
                deletionPolicy:
                  type: string
                  description: Whether the object in the cluster is retained or deleted when this resource is deleted.
                  enum:
                    - Retain
                    - Delete
              x-kubernetes-validations:
                - rule: "[has(self.schema)].filter(given, given).size() == 1"
                  message: must have one of schema
            status:
              type: object
              description: Status observed by the operator.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that the operator last processed.
                name:
                  type: string
                  description: The cluster object that this resource manages.
                secret:
                  type: string
                  description: Secret that holds the generated password or certificate.
                topicId:
                  type: string
                  description: Topic id (topics only).
                sourceClusterId:
                  type: string
                  description: Id of the source cluster (mirrors only).
                lag:
                  type: integer
                  format: int64
                  description: Lag of the group, sink connector or mirror at the last check, in records.
                connectorStatus:
                  type: object
                  description: State of the connector and its tasks, in Kafka Connect format (connectors only).
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  description: The Ready condition reports whether the cluster matches the spec.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
          required:
            - spec
          x-kubernetes-validations:
            - rule: "(has(self.spec) && has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec) &&
                has(oldSelf.spec.name) ? oldSelf.spec.name : oldSelf.metadata.name)"
              message: spec.name cannot be changed, because the existing object would be orphaned. Delete this resource and create
                another.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: users.barnabas.internal
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: barnabas.internal
  scope: Namespaced
  names:
    kind: User
    listKind: UserList
    plural: users
    singular: user
    categories:
      - barnabas
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Ready
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          type: string
        - name: Message
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          type: string
          priority: 1
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
      schema:
        openAPIV3Schema:
          type: object
          description: A user of a Barnabas cluster, with its groups, quotas and ACLs.
          properties:
            spec:
              type: object
              description: Desired state of the user. Omitted fields are left unchanged.
              properties:
                authentication:
                  type: object
                  description: How the user authenticates.
                  properties:
                    type:
                      type: string
                      description: "tls: a certificate that the operator issues and stores in the Secret NAME-barnabas. tls-external: a
                        certificate issued elsewhere. In both cases the principal is User:CN=NAME. scram-sha-512: a
                        password."
                      enum:
                        - tls
                        - tls-external
                        - scram-sha-512
                    password:
                      type: object
                      description: Source of the password. Equivalent to spec.password.
                      properties:
                        valueFrom:
                          type: object
                          description: Location of the password.
                          properties:
                            secretKeyRef:
                              type: object
                              description: Reads the password from a Secret in the same namespace.
                              properties:
                                name:
                                  type: string
                                  description: Name of the Secret.
                                  minLength: 1
                                key:
                                  type: string
                                  description: Key in the Secret.
                                  minLength: 1
                              required:
                                - name
                                - key
                          required:
                            - secretKeyRef
                      required:
                        - valueFrom
                  required:
                    - type
                password:
                  type: object
                  description: Source of the password. If omitted, the operator generates one and stores it in a Secret.
                  properties:
                    mechanism:
                      type: string
                      description: "SCRAM mechanism used to store the password. The password also works with PLAIN. Default: SCRAM-SHA-512."
                      enum:
                        - SCRAM-SHA-512
                        - SCRAM-SHA-256
                    secretKeyRef:
                      type: object
                      description: Reads the password from a Secret in the same namespace.
                      properties:
                        name:
                          type: string
                          description: Name of the Secret.
                          minLength: 1
                        key:
                          type: string
                          description: "Key in the Secret. Default: password."
                          minLength: 1
                      required:
                        - name
                    none:
                      type: boolean
                      description: Whether the user has no password and authenticates with a certificate or token.
                  x-kubernetes-validations:
                    - rule: "[has(self.secretKeyRef), has(self.none)].filter(given, given).size() == 1"
                      message: must have one of secretKeyRef, none
                groups:
                  type: array
                  description: Groups of the user, to which ACLs for Group:NAME apply. The user leaves groups that are not listed.
                  maxItems: 1000
                  items:
                    type: string
                    description: Name of a group.
                    minLength: 1
                quotas:
                  type: object
                  description: Per-node quotas of the user. Quotas that are not listed are removed.
                  properties:
                    connection_creation_rate:
                      description: Maximum new connections per second that each node accepts from the address. Must be a whole number, at
                        least 1.
                      x-kubernetes-int-or-string: true
                    consumer_byte_rate:
                      description: Maximum bytes per second that the caller may fetch from each node. Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    controller_mutation_rate:
                      type: number
                      description: Maximum partitions per second that the caller may create or delete through each node. Must be a number, at
                        least 0.01.
                    producer_byte_rate:
                      description: Maximum bytes per second that the caller may produce to each node. Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    request_percentage:
                      type: number
                      description: Maximum percentage of one CPU that each node may spend on the caller’s requests. Must be a number, at least
                        0.01.
                acls:
                  type: array
                  description: ACLs of the user. ACLs that are not listed are removed.
                  maxItems: 1000
                  items:
                    type: object
                    description: An ACL. The fields match the options of "barnabas acls add".
                    properties:
                      topic:
                        type: string
                        description: Topic name, or * for all topics.
                        minLength: 1
                      group:
                        type: string
                        description: Group id, or * for all groups.
                        minLength: 1
                      transactionalId:
                        type: string
                        description: Transactional id, or * for all ids.
                        minLength: 1
                      cluster:
                        type: boolean
                        description: Whether the ACL applies to the cluster resource.
                      operation:
                        type: string
                        description: "Comma-separated operations: read, write, create, …, or all."
                        minLength: 1
                        pattern: ^(?i)\s*(READ|WRITE|CREATE|DELETE|ALTER|DESCRIBE|CLUSTER[-_]?ACTION|DESCRIBE[-_]?CONFIGS|ALTER[-_]?CONFIGS|ALL)\s*(,\s*(READ|WRITE|CREATE|DELETE|ALTER|DESCRIBE|CLUSTER[-_]?ACTION|DESCRIBE[-_]?CONFIGS|ALTER[-_]?CONFIGS|ALL)\s*)*$
                      host:
                        type: string
                        description: "Client address that the ACL applies to. Default: any."
                        minLength: 1
                      prefixed:
                        type: boolean
                        description: Whether the resource name is a prefix.
                      deny:
                        type: boolean
                        description: Whether the ACL denies access. Deny takes precedence over allow.
                    required:
                      - operation
                    x-kubernetes-validations:
                      - rule: "[has(self.topic), has(self.group), has(self.transactionalId), has(self.cluster)].filter(given, given).size() >=
                          1"
                        message: must have at least one of topic, group, transactionalId, cluster
                name:
                  type: string
                  description: "Name in the cluster, for names that are not valid in Kubernetes. Default: metadata.name."
                  minLength: 1
                deletionPolicy:
                  type: string
                  description: Whether the object in the cluster is retained or deleted when this resource is deleted.
                  enum:
                    - Retain
                    - Delete
                authorization:
                  type: object
                  description: Permissions of the user. Equivalent to spec.acls.
                  properties:
                    type:
                      type: string
                      description: Authorization type. "simple" uses ACLs.
                      enum:
                        - simple
                    acls:
                      type: array
                      description: All ACLs of the user.
                      maxItems: 1000
                      items:
                        type: object
                        description: An ACL.
                        properties:
                          type:
                            type: string
                            description: "Whether the ACL allows or denies access. Default: allow."
                            enum:
                              - allow
                              - deny
                          resource:
                            type: object
                            description: The resource that the ACL applies to.
                            properties:
                              type:
                                type: string
                                description: Resource type.
                                enum:
                                  - topic
                                  - group
                                  - cluster
                                  - transactionalId
                              name:
                                type: string
                                description: Resource name. Omit it for the cluster.
                                minLength: 1
                              patternType:
                                type: string
                                description: "Whether the name is a literal or a prefix. Default: literal."
                                enum:
                                  - literal
                                  - prefix
                            required:
                              - type
                          operations:
                            type: array
                            description: Operations that the ACL applies to.
                            maxItems: 20
                            items:
                              type: string
                              description: Read, Write, Create and so on, or All.
                              minLength: 1
                              pattern: ^(?i)\s*(READ|WRITE|CREATE|DELETE|ALTER|DESCRIBE|CLUSTER[-_]?ACTION|DESCRIBE[-_]?CONFIGS|ALTER[-_]?CONFIGS|ALL)\s*(,\s*(READ|WRITE|CREATE|DELETE|ALTER|DESCRIBE|CLUSTER[-_]?ACTION|DESCRIBE[-_]?CONFIGS|ALTER[-_]?CONFIGS|ALL)\s*)*$
                          host:
                            type: string
                            description: "Client address that the ACL applies to. Default: any."
                            minLength: 1
                        required:
                          - resource
                          - operations
                  required:
                    - type
                    - acls
            status:
              type: object
              description: Status observed by the operator.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that the operator last processed.
                name:
                  type: string
                  description: The cluster object that this resource manages.
                secret:
                  type: string
                  description: Secret that holds the generated password or certificate.
                topicId:
                  type: string
                  description: Topic id (topics only).
                sourceClusterId:
                  type: string
                  description: Id of the source cluster (mirrors only).
                lag:
                  type: integer
                  format: int64
                  description: Lag of the group, sink connector or mirror at the last check, in records.
                connectorStatus:
                  type: object
                  description: State of the connector and its tasks, in Kafka Connect format (connectors only).
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  description: The Ready condition reports whether the cluster matches the spec.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
          x-kubernetes-validations:
            - rule: "(has(self.spec) && has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec) &&
                has(oldSelf.spec.name) ? oldSelf.spec.name : oldSelf.metadata.name)"
              message: spec.name cannot be changed, because the existing object would be orphaned. Delete this resource and create
                another.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clientquotas.barnabas.internal
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: barnabas.internal
  scope: Namespaced
  names:
    kind: ClientQuota
    listKind: ClientQuotaList
    plural: clientquotas
    singular: clientquota
    categories:
      - barnabas
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: User
          jsonPath: .spec.user
          type: string
        - name: Client id
          jsonPath: .spec.clientId
          type: string
        - name: Ip
          jsonPath: .spec.ip
          type: string
        - name: Ready
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          type: string
        - name: Message
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          type: string
          priority: 1
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
      schema:
        openAPIV3Schema:
          type: object
          description: Client quotas, including default quotas and quotas for a user and client id pair.
          properties:
            spec:
              type: object
              description: Per-node quotas for a user, a client id, a combination of both, or an IP address.
              properties:
                user:
                  type: string
                  description: User name, or <default> for all users without their own quota.
                  minLength: 1
                clientId:
                  type: string
                  description: Client id, or <default>.
                  minLength: 1
                ip:
                  type: string
                  description: IP address, or <default>. It cannot be combined with user or clientId.
                  minLength: 1
                quotas:
                  type: object
                  description: Quotas of this entity. Quotas that are not listed are removed.
                  properties:
                    connection_creation_rate:
                      description: Maximum new connections per second that each node accepts from the address. Must be a whole number, at
                        least 1.
                      x-kubernetes-int-or-string: true
                    consumer_byte_rate:
                      description: Maximum bytes per second that the caller may fetch from each node. Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    controller_mutation_rate:
                      type: number
                      description: Maximum partitions per second that the caller may create or delete through each node. Must be a number, at
                        least 0.01.
                    producer_byte_rate:
                      description: Maximum bytes per second that the caller may produce to each node. Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    request_percentage:
                      type: number
                      description: Maximum percentage of one CPU that each node may spend on the caller’s requests. Must be a number, at least
                        0.01.
                deletionPolicy:
                  type: string
                  description: Whether the object in the cluster is retained or deleted when this resource is deleted.
                  enum:
                    - Retain
                    - Delete
              required:
                - quotas
              x-kubernetes-validations:
                - rule: "[has(self.user), has(self.clientId), has(self.ip)].filter(given, given).size() >= 1"
                  message: must have at least one of user, clientId, ip
            status:
              type: object
              description: Status observed by the operator.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that the operator last processed.
                name:
                  type: string
                  description: The cluster object that this resource manages.
                secret:
                  type: string
                  description: Secret that holds the generated password or certificate.
                topicId:
                  type: string
                  description: Topic id (topics only).
                sourceClusterId:
                  type: string
                  description: Id of the source cluster (mirrors only).
                lag:
                  type: integer
                  format: int64
                  description: Lag of the group, sink connector or mirror at the last check, in records.
                connectorStatus:
                  type: object
                  description: State of the connector and its tasks, in Kafka Connect format (connectors only).
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  description: The Ready condition reports whether the cluster matches the spec.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
          required:
            - spec
          x-kubernetes-validations:
            - rule: has(self.spec.user) == has(oldSelf.spec.user) && (!has(self.spec.user) || self.spec.user == oldSelf.spec.user) &&
                has(self.spec.clientId) == has(oldSelf.spec.clientId) && (!has(self.spec.clientId) || self.spec.clientId
                == oldSelf.spec.clientId) && has(self.spec.ip) == has(oldSelf.spec.ip) && (!has(self.spec.ip) ||
                self.spec.ip == oldSelf.spec.ip)
              message: user, clientId, ip cannot be changed, because the existing quotas would be orphaned. Delete this resource and
                create another.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: tenants.barnabas.internal
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: barnabas.internal
  scope: Namespaced
  names:
    kind: Tenant
    listKind: TenantList
    plural: tenants
    singular: tenant
    categories:
      - barnabas
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Prefix
          jsonPath: .spec.prefix
          type: string
        - name: Ready
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          type: string
        - name: Message
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          type: string
          priority: 1
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
      schema:
        openAPIV3Schema:
          type: object
          description: A tenant of a Barnabas cluster, with its users, limits and quotas. Deleting it keeps its topics.
          properties:
            spec:
              type: object
              description: Desired state of the tenant. Omitted fields are left unchanged.
              properties:
                prefix:
                  type: string
                  description: "Prefix of the tenant's topic names. Default: the tenant name followed by a dot."
                  minLength: 1
                  maxLength: 100
                users:
                  type: array
                  description: Users with full access to names that have the prefix. Users that are not listed lose this access.
                  maxItems: 1000
                  items:
                    type: string
                    description: A user name.
                    minLength: 1
                    maxLength: 255
                limits:
                  type: object
                  description: Resource limits, not counting replicas. An omitted limit is unlimited.
                  properties:
                    topics:
                      type: integer
                      description: Maximum number of topics.
                      minimum: 0
                      maximum: 9007199254740991
                    partitions:
                      type: integer
                      description: Maximum number of partitions across all topics of the tenant.
                      minimum: 0
                      maximum: 9007199254740991
                    storedBytes:
                      type: integer
                      description: Maximum number of bytes across all topics of the tenant.
                      minimum: 0
                      maximum: 9007199254740991
                quotas:
                  type: object
                  description: Per-node quotas shared by the users of the tenant. Quotas that are not listed are removed.
                  properties:
                    consumer_byte_rate:
                      description: Maximum bytes per second that the caller may fetch from each node. Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    controller_mutation_rate:
                      type: number
                      description: Maximum partitions per second that the caller may create or delete through each node. Must be a number, at
                        least 0.01.
                    producer_byte_rate:
                      description: Maximum bytes per second that the caller may produce to each node. Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    request_percentage:
                      type: number
                      description: Maximum percentage of one CPU that each node may spend on the caller’s requests. Must be a number, at least
                        0.01.
                name:
                  type: string
                  description: "Name in the cluster, for names that are not valid in Kubernetes. Default: metadata.name."
                  minLength: 1
                deletionPolicy:
                  type: string
                  description: Whether the object in the cluster is retained or deleted when this resource is deleted.
                  enum:
                    - Retain
                    - Delete
            status:
              type: object
              description: Status observed by the operator.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that the operator last processed.
                name:
                  type: string
                  description: The cluster object that this resource manages.
                secret:
                  type: string
                  description: Secret that holds the generated password or certificate.
                topicId:
                  type: string
                  description: Topic id (topics only).
                sourceClusterId:
                  type: string
                  description: Id of the source cluster (mirrors only).
                lag:
                  type: integer
                  format: int64
                  description: Lag of the group, sink connector or mirror at the last check, in records.
                connectorStatus:
                  type: object
                  description: State of the connector and its tasks, in Kafka Connect format (connectors only).
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  description: The Ready condition reports whether the cluster matches the spec.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
          x-kubernetes-validations:
            - rule: "(has(self.spec) && has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec) &&
                has(oldSelf.spec.name) ? oldSelf.spec.name : oldSelf.metadata.name)"
              message: spec.name cannot be changed, because the existing object would be orphaned. Delete this resource and create
                another.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: groups.barnabas.internal
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: barnabas.internal
  scope: Namespaced
  names:
    kind: Group
    listKind: GroupList
    plural: groups
    singular: group
    categories:
      - barnabas
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Ready
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          type: string
        - name: Message
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          type: string
          priority: 1
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
      schema:
        openAPIV3Schema:
          type: object
          description: The configuration of a consumer group or share group. Deleting it keeps the group and its offsets.
          properties:
            spec:
              type: object
              description: Group configuration, which overrides the values that members request.
              properties:
                config:
                  type: object
                  description: Consumer group or share group configuration. Keys that are not listed are reset to their defaults, except
                    `barnabas.share.paused`.
                  properties:
                    consumer.heartbeat.interval.ms:
                      description: "Heartbeat interval for members of this group. Default: group.consumer.heartbeat.interval.ms, or a third of
                        the group’s session timeout if that is less. Must be a whole number from 100 to 1200000."
                      x-kubernetes-int-or-string: true
                    consumer.session.timeout.ms:
                      description: "Session timeout in milliseconds for members of this group. Default: group.consumer.session.timeout.ms.
                        Must be a whole number from 1000 to 3600000."
                      x-kubernetes-int-or-string: true
                    streams.heartbeat.interval.ms:
                      description: "Heartbeat interval for members of this streams group, capped at a third of the session timeout. Default:
                        group.streams.heartbeat.interval.ms. Must be a whole number from 100 to 1200000."
                      x-kubernetes-int-or-string: true
                    streams.initial.rebalance.delay.ms:
                      description: "How long this streams group waits for more members before tasks are first assigned. Default:
                        group.streams.initial.rebalance.delay.ms. Must be a whole number from 0 to 3600000."
                      x-kubernetes-int-or-string: true
                    streams.num.standby.replicas:
                      description: "Number of standby replicas of each task’s state in this streams group. Default:
                        group.streams.num.standby.replicas. Must be a whole number from 0 to 100."
                      x-kubernetes-int-or-string: true
                    streams.session.timeout.ms:
                      description: "Session timeout in milliseconds for members of this streams group. Default:
                        group.streams.session.timeout.ms. Must be a whole number from 1000 to 3600000."
                      x-kubernetes-int-or-string: true
                    barnabas.share.filter:
                      type: string
                      description: Only matching records are delivered. The group counts the others as finished. Must be JSON with key,
                        keyPrefix or headers, such as {"headers":{"region":"eu"}}.
                    barnabas.share.max.records.per.second:
                      type: number
                      description: Maximum deliveries per second, across all of the group's consumers. Must be a number, at least 0.001.
                    barnabas.share.order:
                      type: string
                      description: Whether records with the same key are delivered one at a time, in order. Must be one of key, none.
                      enum:
                        - key
                        - none
                    barnabas.share.paused:
                      description: Whether deliveries are paused. If this key is not listed, a pause by an operator remains in effect. Must be
                        true or false.
                      x-kubernetes-preserve-unknown-fields: true
                      enum:
                        - true
                        - false
                        - "true"
                        - "false"
                    barnabas.share.retry.backoff.max.ms:
                      description: Maximum redelivery delay. The delay grows with each attempt. Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    barnabas.share.retry.backoff.ms:
                      description: Delay before the first redelivery of a released record. Must be a whole number, at least 0.
                      x-kubernetes-int-or-string: true
                    errors.deadletterqueue.topic.name:
                      type: string
                      description: Dead-letter topic for records that are rejected, exceed the delivery limit or expire. Must be a non-empty
                        string.
                    share.auto.offset.reset:
                      type: string
                      description: Where the group starts in partitions for which it has no offset. Must be earliest, latest, or a duration
                        such as by_duration:PT1H.
                    share.delivery.count.limit:
                      description: Maximum number of delivery attempts for a record. Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    share.isolation.level:
                      type: string
                      description: Whether records of open and aborted transactions are also delivered. By default they are not. Must be one
                        of read_committed, read_uncommitted.
                      enum:
                        - read_committed
                        - read_uncommitted
                    share.partition.max.record.locks:
                      description: Maximum number of unacknowledged records per partition in the group. Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    share.record.lock.duration.ms:
                      description: How long a consumer may hold a record before it is redelivered. Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                name:
                  type: string
                  description: "Name in the cluster, for names that are not valid in Kubernetes. Default: metadata.name."
                  minLength: 1
                deletionPolicy:
                  type: string
                  description: Whether the object in the cluster is retained or deleted when this resource is deleted.
                  enum:
                    - Retain
                    - Delete
              required:
                - config
            status:
              type: object
              description: Status observed by the operator.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that the operator last processed.
                name:
                  type: string
                  description: The cluster object that this resource manages.
                secret:
                  type: string
                  description: Secret that holds the generated password or certificate.
                topicId:
                  type: string
                  description: Topic id (topics only).
                sourceClusterId:
                  type: string
                  description: Id of the source cluster (mirrors only).
                lag:
                  type: integer
                  format: int64
                  description: Lag of the group, sink connector or mirror at the last check, in records.
                connectorStatus:
                  type: object
                  description: State of the connector and its tasks, in Kafka Connect format (connectors only).
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  description: The Ready condition reports whether the cluster matches the spec.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
          x-kubernetes-validations:
            - rule: "(has(self.spec) && has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec) &&
                has(oldSelf.spec.name) ? oldSelf.spec.name : oldSelf.metadata.name)"
              message: spec.name cannot be changed, because the existing object would be orphaned. Delete this resource and create
                another.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: mirrors.barnabas.internal
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: barnabas.internal
  scope: Namespaced
  names:
    kind: Mirror
    listKind: MirrorList
    plural: mirrors
    singular: mirror
    categories:
      - barnabas
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Ready
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          type: string
        - name: Message
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          type: string
          priority: 1
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
      schema:
        openAPIV3Schema:
          type: object
          description: A mirror link to another cluster. It can be deleted once its topics are promoted or deleted.
          properties:
            spec:
              type: object
              description: A link that mirrors topics from another cluster.
              properties:
                config:
                  type: object
                  description: Link configuration. Keys that are not listed are reset to their defaults.
                  properties:
                    bootstrap.servers:
                      type: string
                      description: Comma-separated host:port addresses of the source cluster’s gateways or brokers. Required. Must be a
                        comma-separated list of host:port addresses.
                    config.properties.exclude:
                      type: string
                      description: Regular expression for topic configuration keys that are not copied, so that mirrors can set their own. It
                        is matched against the whole key, such as retention.* Must be a regular expression.
                    fetch.window.bytes:
                      description: Maximum bytes that each broker has in flight over the link. A high-latency link needs at least its
                        bandwidth-delay product. Must be a whole number, at least 65536.
                      x-kubernetes-int-or-string: true
                    groups:
                      type: string
                      description: Regular expression for the groups whose committed offsets are copied, matched against the whole id. If
                        empty, none are copied. Must be a regular expression.
                    groups.exclude:
                      type: string
                      description: Regular expression for groups to exclude, matched against the whole id. Must be a regular expression.
                    refresh.interval.ms:
                      description: Interval in milliseconds between refreshes of the source cluster’s topics, configuration, ACLs and
                        committed offsets. Must be a whole number, at least 100.
                      x-kubernetes-int-or-string: true
                    route:
                      type: string
                      description: "How fetches are routed. leaders: directly to the source cluster’s brokers. bootstrap: through
                        bootstrap.servers, which must be gateways. Must be one of leaders, bootstrap."
                      enum:
                        - leaders
                        - bootstrap
                    sasl.mechanism:
                      type: string
                      description: SASL mechanism that the brokers authenticate with. Must be one of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512,
                        OAUTHBEARER.
                      enum:
                        - PLAIN
                        - SCRAM-SHA-256
                        - SCRAM-SHA-512
                        - OAUTHBEARER
                    sasl.oauthbearer.token.endpoint.url:
                      type: string
                      description: "A file: URL of a token that another process keeps refreshed. Must be a non-empty string."
                    sasl.password.location:
                      type: string
                      description: File that contains only the password. Must be a non-empty string.
                    sasl.username:
                      type: string
                      description: User name that the brokers authenticate with. Must be a non-empty string.
                    security.protocol:
                      type: string
                      description: Security protocol for connections to the source cluster. Must be one of PLAINTEXT, SSL, SASL_PLAINTEXT,
                        SASL_SSL.
                      enum:
                        - PLAINTEXT
                        - SSL
                        - SASL_PLAINTEXT
                        - SASL_SSL
                    source.type:
                      type: string
                      description: Type of the source cluster. Use kafka for Apache Kafka 2.8 or later, with its brokers in bootstrap.servers.
                        Must be one of barnabas, kafka.
                      enum:
                        - barnabas
                        - kafka
                    ssl.endpoint.identification.algorithm:
                      type: string
                      description: Set to https to verify the host name in the server’s certificate, or leave empty to skip verification. Must
                        be a string.
                    ssl.keystore.location:
                      type: string
                      description: PEM file with the brokers’ client certificate and key. Must be a non-empty string.
                    ssl.truststore.location:
                      type: string
                      description: PEM file of trusted CA certificates. Must be a non-empty string.
                    sync.topic.acls.enabled:
                      description: Whether literal ACLs on a mirrored topic are kept in sync with those on its source. Must be true or false.
                      x-kubernetes-preserve-unknown-fields: true
                      enum:
                        - true
                        - false
                        - "true"
                        - "false"
                    sync.topic.configs.enabled:
                      description: Whether the configuration of mirrored topics is copied. Must be true or false.
                      x-kubernetes-preserve-unknown-fields: true
                      enum:
                        - true
                        - false
                        - "true"
                        - "false"
                    throttled.rate:
                      description: Maximum bytes per second that each broker fetches over the link. Must be a whole number, at least 1.
                      x-kubernetes-int-or-string: true
                    topic.prefix:
                      type: string
                      description: Prefix added to the name of each mirrored topic. Required when two clusters mirror same-named topics from
                        each other. Must be up to 200 characters that are valid in a topic name.
                    topics:
                      type: string
                      description: Regular expression for the topics to mirror, matched against the whole name. Internal topics are never
                        mirrored. Must be a regular expression.
                    topics.exclude:
                      type: string
                      description: Regular expression for topics to exclude, matched against the whole name. Existing mirrors are kept. Must
                        be a regular expression.
                name:
                  type: string
                  description: "Name in the cluster, for names that are not valid in Kubernetes. Default: metadata.name."
                  minLength: 1
                deletionPolicy:
                  type: string
                  description: Whether the object in the cluster is retained or deleted when this resource is deleted.
                  enum:
                    - Retain
                    - Delete
              required:
                - config
            status:
              type: object
              description: Status observed by the operator.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that the operator last processed.
                name:
                  type: string
                  description: The cluster object that this resource manages.
                secret:
                  type: string
                  description: Secret that holds the generated password or certificate.
                topicId:
                  type: string
                  description: Topic id (topics only).
                sourceClusterId:
                  type: string
                  description: Id of the source cluster (mirrors only).
                lag:
                  type: integer
                  format: int64
                  description: Lag of the group, sink connector or mirror at the last check, in records.
                connectorStatus:
                  type: object
                  description: State of the connector and its tasks, in Kafka Connect format (connectors only).
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  description: The Ready condition reports whether the cluster matches the spec.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
          x-kubernetes-validations:
            - rule: "(has(self.spec) && has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec) &&
                has(oldSelf.spec.name) ? oldSelf.spec.name : oldSelf.metadata.name)"
              message: spec.name cannot be changed, because the existing object would be orphaned. Delete this resource and create
                another.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: registeredservices.barnabas.internal
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: barnabas.internal
  scope: Namespaced
  names:
    kind: RegisteredService
    listKind: RegisteredServiceList
    plural: registeredservices
    singular: registeredservice
    categories:
      - barnabas
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Topic
          jsonPath: .spec.topic
          type: string
        - name: Ready
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          type: string
        - name: Message
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          type: string
          priority: 1
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
      schema:
        openAPIV3Schema:
          type: object
          description: A gRPC service whose calls gateways store and deliver. Deleting it keeps its topics and subjects.
          properties:
            spec:
              type: object
              description: Complete registration of the service. Its name is the service's full name, such as shop.v1.Orders.
              properties:
                files:
                  type: array
                  description: The file that defines the service, followed by all that it imports, except Google's well-known types.
                  maxItems: 500
                  items:
                    type: object
                    description: A .proto file.
                    properties:
                      path:
                        type: string
                        description: Path by which other files import it.
                        minLength: 1
                      text:
                        type: string
                        description: Text of the file.
                        minLength: 1
                        maxLength: 1000000
                    required:
                      - path
                      - text
                topic:
                  type: string
                  description: "Topic that stores the calls. Default: the service's name."
                  minLength: 1
                partitions:
                  type: integer
                  description: Partitions of the topic, if it must be created.
                  minimum: 1
                  maximum: 1000000
                target:
                  type: object
                  description: Server that receives the calls. If omitted, they wait for queue workers.
                  properties:
                    url:
                      type: string
                      description: grpc://HOST:PORT, or grpcs://HOST:PORT with TLS.
                      minLength: 1
                    timeoutMs:
                      type: integer
                      description: "Time limit of one delivery, in ms. Default: 30000."
                      minimum: 1
                      maximum: 86400000
                    maxConcurrency:
                      type: integer
                      description: "Concurrent deliveries per gateway. Default: 256."
                      minimum: 1
                      maximum: 5000
                  required:
                    - url
                keyField:
                  type: string
                  description: "Request field whose value is the key, such as customer.id. Default: no key."
                  minLength: 1
                methods:
                  type: array
                  description: Settings of individual methods.
                  maxItems: 1000
                  items:
                    type: object
                    description: Settings of one method.
                    properties:
                      name:
                        type: string
                        description: Name of the method.
                        minLength: 1
                      keyField:
                        type: string
                        description: Takes precedence over the service's keyField.
                        minLength: 1
                      outlivesCaller:
                        type: boolean
                        description: Whether a call is still delivered after its caller's deadline.
                    required:
                      - name
                signingSecret:
                  type: object
                  description: "Source of the secret that signs deliveries: whsec_ and 24 to 64 bytes in base64. If omitted, the current
                    secret is kept, or one is generated and never shown."
                  properties:
                    secretKeyRef:
                      type: object
                      description: Reads it from a Secret in the same namespace.
                      properties:
                        name:
                          type: string
                          description: Name of the Secret.
                          minLength: 1
                        key:
                          type: string
                          description: "Key in the Secret. Default: signingSecret."
                          minLength: 1
                      required:
                        - name
                  x-kubernetes-validations:
                    - rule: "[has(self.secretKeyRef)].filter(given, given).size() == 1"
                      message: must have one of secretKeyRef
                name:
                  type: string
                  description: "Name in the cluster, for names that are not valid in Kubernetes. Default: metadata.name."
                  minLength: 1
                deletionPolicy:
                  type: string
                  description: Whether the object in the cluster is retained or deleted when this resource is deleted.
                  enum:
                    - Retain
                    - Delete
              x-kubernetes-validations:
                - rule: "[has(self.files)].filter(given, given).size() == 1"
                  message: must have one of files
            status:
              type: object
              description: Status observed by the operator.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that the operator last processed.
                name:
                  type: string
                  description: The cluster object that this resource manages.
                secret:
                  type: string
                  description: Secret that holds the generated password or certificate.
                topicId:
                  type: string
                  description: Topic id (topics only).
                sourceClusterId:
                  type: string
                  description: Id of the source cluster (mirrors only).
                lag:
                  type: integer
                  format: int64
                  description: Lag of the group, sink connector or mirror at the last check, in records.
                connectorStatus:
                  type: object
                  description: State of the connector and its tasks, in Kafka Connect format (connectors only).
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  description: The Ready condition reports whether the cluster matches the spec.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
          required:
            - spec
          x-kubernetes-validations:
            - rule: "(has(self.spec) && has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec) &&
                has(oldSelf.spec.name) ? oldSelf.spec.name : oldSelf.metadata.name)"
              message: spec.name cannot be changed, because the existing object would be orphaned. Delete this resource and create
                another.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: connectors.barnabas.internal
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: barnabas.internal
  scope: Namespaced
  names:
    kind: Connector
    listKind: ConnectorList
    plural: connectors
    singular: connector
    categories:
      - barnabas
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Ready
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          type: string
        - name: Message
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          type: string
          priority: 1
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
      schema:
        openAPIV3Schema:
          type: object
          description: A connector, which moves records between topics and another system.
          properties:
            spec:
              type: object
              description: A connector that runs on the Connect workers.
              properties:
                config:
                  type: object
                  description: Complete connector configuration. The workers resolve secret references such as
                    ${file:/secrets/db.properties:password}.
                  additionalProperties:
                    x-kubernetes-preserve-unknown-fields: true
                initialState:
                  type: string
                  description: "State in which the connector is created. Default: RUNNING."
                  enum:
                    - RUNNING
                    - PAUSED
                    - STOPPED
                state:
                  type: string
                  description: State in which the connector is kept. If omitted, state changes made elsewhere are preserved.
                  enum:
                    - running
                    - paused
                    - stopped
                name:
                  type: string
                  description: "Name in the cluster, for names that are not valid in Kubernetes. Default: metadata.name."
                  minLength: 1
                deletionPolicy:
                  type: string
                  description: Whether the object in the cluster is retained or deleted when this resource is deleted.
                  enum:
                    - Retain
                    - Delete
                class:
                  type: string
                  description: Connector class. Equivalent to connector.class in spec.config.
                  minLength: 1
                tasksMax:
                  type: integer
                  description: Maximum number of tasks. Equivalent to tasks.max in spec.config.
                  minimum: 1
                  maximum: 10000
              anyOf:
                - required:
                    - class
                - required:
                    - config
                  properties:
                    config:
                      required:
                        - connector.class
            status:
              type: object
              description: Status observed by the operator.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that the operator last processed.
                name:
                  type: string
                  description: The cluster object that this resource manages.
                secret:
                  type: string
                  description: Secret that holds the generated password or certificate.
                topicId:
                  type: string
                  description: Topic id (topics only).
                sourceClusterId:
                  type: string
                  description: Id of the source cluster (mirrors only).
                lag:
                  type: integer
                  format: int64
                  description: Lag of the group, sink connector or mirror at the last check, in records.
                connectorStatus:
                  type: object
                  description: State of the connector and its tasks, in Kafka Connect format (connectors only).
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  description: The Ready condition reports whether the cluster matches the spec.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
          x-kubernetes-validations:
            - rule: "(has(self.spec) && has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec) &&
                has(oldSelf.spec.name) ? oldSelf.spec.name : oldSelf.metadata.name)"
              message: spec.name cannot be changed, because the existing object would be orphaned. Delete this resource and create
                another.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: sqlstatements.barnabas.internal
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: barnabas.internal
  scope: Namespaced
  names:
    kind: SqlStatement
    listKind: SqlStatementList
    plural: sqlstatements
    singular: sqlstatement
    categories:
      - barnabas
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Ready
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          type: string
        - name: Message
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          type: string
          priority: 1
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
      schema:
        openAPIV3Schema:
          type: object
          description: A SQL stream or table, or a query that inserts into a stream. Deleting it keeps the topic.
          properties:
            spec:
              type: object
              description: "The defining statement: CREATE STREAM, CREATE TABLE, or INSERT INTO … SELECT for a query with this name."
              properties:
                statement:
                  type: string
                  description: Text of the statement.
                  minLength: 1
                  maxLength: 1000000
                name:
                  type: string
                  description: "Name in the cluster, for names that are not valid in Kubernetes. Default: metadata.name."
                  minLength: 1
                deletionPolicy:
                  type: string
                  description: Whether the object in the cluster is retained or deleted when this resource is deleted.
                  enum:
                    - Retain
                    - Delete
              x-kubernetes-validations:
                - rule: "[has(self.statement)].filter(given, given).size() == 1"
                  message: must have one of statement
            status:
              type: object
              description: Status observed by the operator.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that the operator last processed.
                name:
                  type: string
                  description: The cluster object that this resource manages.
                secret:
                  type: string
                  description: Secret that holds the generated password or certificate.
                topicId:
                  type: string
                  description: Topic id (topics only).
                sourceClusterId:
                  type: string
                  description: Id of the source cluster (mirrors only).
                lag:
                  type: integer
                  format: int64
                  description: Lag of the group, sink connector or mirror at the last check, in records.
                connectorStatus:
                  type: object
                  description: State of the connector and its tasks, in Kafka Connect format (connectors only).
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  description: The Ready condition reports whether the cluster matches the spec.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
          required:
            - spec
          x-kubernetes-validations:
            - rule: "(has(self.spec) && has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec) &&
                has(oldSelf.spec.name) ? oldSelf.spec.name : oldSelf.metadata.name)"
              message: spec.name cannot be changed, because the existing object would be orphaned. Delete this resource and create
                another.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: pushsubscriptions.barnabas.internal
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: barnabas.internal
  scope: Namespaced
  names:
    kind: PushSubscription
    listKind: PushSubscriptionList
    plural: pushsubscriptions
    singular: pushsubscription
    categories:
      - barnabas
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Topic
          jsonPath: .spec.topic
          type: string
        - name: Ready
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          type: string
        - name: Message
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          type: string
          priority: 1
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
      schema:
        openAPIV3Schema:
          type: object
          description: Delivers a queue's records to an HTTP URL or a gRPC method. Deleting it keeps the topic and the share group.
          properties:
            spec:
              type: object
              description: Complete definition of the subscription. Its share group has the same name.
              properties:
                topic:
                  type: string
                  description: "Topic to deliver. Default: the name."
                  minLength: 1
                target:
                  type: object
                  description: Receiver of the records. Gateways must be allowed to call it.
                  properties:
                    url:
                      type: string
                      description: An http:// or https:// URL, or grpc://HOST:PORT/package.Service/Method (grpcs:// with TLS).
                      minLength: 1
                    timeoutMs:
                      type: integer
                      description: "Time limit of one delivery, in ms. Default: 30000."
                      minimum: 1
                      maximum: 86400000
                    maxConcurrency:
                      type: integer
                      description: "Concurrent deliveries per gateway. Default: 256."
                      minimum: 1
                      maximum: 5000
                  required:
                    - url
                signingSecret:
                  type: object
                  description: "Source of the secret that signs deliveries: whsec_ and 24 to 64 bytes in base64. If omitted, the current
                    secret is kept, or one is generated and never shown."
                  properties:
                    secretKeyRef:
                      type: object
                      description: Reads it from a Secret in the same namespace.
                      properties:
                        name:
                          type: string
                          description: Name of the Secret.
                          minLength: 1
                        key:
                          type: string
                          description: "Key in the Secret. Default: signingSecret."
                          minLength: 1
                      required:
                        - name
                  x-kubernetes-validations:
                    - rule: "[has(self.secretKeyRef)].filter(given, given).size() == 1"
                      message: must have one of secretKeyRef
                name:
                  type: string
                  description: "Name in the cluster, for names that are not valid in Kubernetes. Default: metadata.name."
                  minLength: 1
                deletionPolicy:
                  type: string
                  description: Whether the object in the cluster is retained or deleted when this resource is deleted.
                  enum:
                    - Retain
                    - Delete
              required:
                - target
            status:
              type: object
              description: Status observed by the operator.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that the operator last processed.
                name:
                  type: string
                  description: The cluster object that this resource manages.
                secret:
                  type: string
                  description: Secret that holds the generated password or certificate.
                topicId:
                  type: string
                  description: Topic id (topics only).
                sourceClusterId:
                  type: string
                  description: Id of the source cluster (mirrors only).
                lag:
                  type: integer
                  format: int64
                  description: Lag of the group, sink connector or mirror at the last check, in records.
                connectorStatus:
                  type: object
                  description: State of the connector and its tasks, in Kafka Connect format (connectors only).
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  description: The Ready condition reports whether the cluster matches the spec.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
          x-kubernetes-validations:
            - rule: "(has(self.spec) && has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec) &&
                has(oldSelf.spec.name) ? oldSelf.spec.name : oldSelf.metadata.name)"
              message: spec.name cannot be changed, because the existing object would be orphaned. Delete this resource and create
                another.
