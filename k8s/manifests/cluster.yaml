# Rendered from k8s/chart by node scripts/k8s.mjs (mode=cluster, namespace barnabas); change it there.
---
# Source: barnabas/templates/broker.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: barnabas-broker
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: broker
spec:
  # Partitions with three replicas keep two; a quorum survives the loss of one voter of three.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: barnabas
      app.kubernetes.io/instance: barnabas
      app.kubernetes.io/component: broker
---
# Source: barnabas/templates/controller.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: barnabas-controller
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: controller
spec:
  # Partitions with three replicas keep two; a quorum survives the loss of one voter of three.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: barnabas
      app.kubernetes.io/instance: barnabas
      app.kubernetes.io/component: controller
---
# Source: barnabas/templates/gateway.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: barnabas-gateway
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: gateway
spec:
  # Partitions with three replicas keep two; a quorum survives the loss of one voter of three.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: barnabas
      app.kubernetes.io/instance: barnabas
      app.kubernetes.io/component: gateway
---
# Source: barnabas/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: barnabas-controller
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: controller
data:
  barnabas.yaml: |
    barnabas.dns.cache.ms: 33000
    cluster.id: 78e4fae7c2469932b3db1b
    controller.quorum.bootstrap.servers: barnabas-controller-0.barnabas-controller.barnabas.svc.cluster.local:7800,barnabas-controller-1.barnabas-controller.barnabas.svc.cluster.local:7800,barnabas-controller-2.barnabas-controller.barnabas.svc.cluster.local:7800
    controller.quorum.voters: 0@barnabas-controller-0.barnabas-controller.barnabas.svc.cluster.local:7800,1@barnabas-controller-1.barnabas-controller.barnabas.svc.cluster.local:7800,2@barnabas-controller-2.barnabas-controller.barnabas.svc.cluster.local:7800
    default.replication.factor: 3
    min.insync.replicas: 2
  # For commands in these pods: kubectl exec … -- barnabas topics list.
  client.sh: |
    BOOTSTRAP=barnabas-gateway.barnabas.svc.cluster.local:7600
    USERS=${BARNABAS_BARNABAS_SASL_PLAIN_USERS:-}
    PROFILE_DIR=/tmp
    # Writes the command line's profile from BOOTSTRAP, CONNECT, the mounted certificates and the first of USERS.
    export BARNABAS_PROFILE="${PROFILE_DIR:-/tmp}/client.properties"
    first_user() { # properties, url or json
      USERS=$USERS node -e '
        const text = process.env.USERS;
        let name, password;
        try {
          if (/^\s*\{\s*"/.test(text)) [[name, password]] = Object.entries(JSON.parse(text));
          else [, name, password] = /([^,:\s][^,:\r\n]*?)\s*:(.*?)(?:[,\r\n]+(?:[^,:\r\n]+:|\s*$)|$)/s.exec(text);
        } catch {
          console.error("The users Secret is invalid. It must list USER:PASSWORD pairs, or be a JSON object.");
          process.exit(1);
        }
        const escaped = (value) => value.replace(/\W/g, (unit) => "\\u" + unit.charCodeAt(0).toString(16).padStart(4, "0"));
        console.log({
          properties: "sasl.username=" + escaped(name) + "\nsasl.password=" + escaped(password),
          url: encodeURIComponent(name + ":" + password) + "@",
          json: JSON.stringify({ [name]: password }),
        }[process.argv[1]]);
      ' "$1"
    }
    # Commands may run concurrently, so the file is replaced atomically.
    draft=$(mktemp "$BARNABAS_PROFILE.XXXXXX")
    {
      echo "bootstrap.servers=$BOOTSTRAP"
      protocol=PLAINTEXT
      if [ -e /etc/barnabas-tls/ca.crt ]; then
        protocol=SSL
        echo "ssl.truststore.location=/etc/barnabas-tls/ca.crt"
        echo "ssl.keystore.location=/etc/barnabas-tls"
      fi
      if [ -n "${USERS:-}" ]; then
        protocol=SASL_SSL
        first_user properties || exit 1
      fi
      echo "security.protocol=$protocol"
    } > "$draft"
    mv "$draft" "$BARNABAS_PROFILE"
    if [ -n "${CONNECT:-}" ]; then
      export BARNABAS_CONNECT_URL="http://$CONNECT"
      if [ "$protocol" != PLAINTEXT ]; then
        export NODE_EXTRA_CA_CERTS=/etc/barnabas-tls/ca.crt
        BARNABAS_CONNECT_URL="https://${USERS:+$(first_user url)}$CONNECT"
      fi
    fi
---
# Source: barnabas/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: barnabas-broker
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: broker
data:
  barnabas.yaml: |
    barnabas.dns.cache.ms: 33000
    barnabas.ready.timeout.ms: "2000000000"
    barnabas.shutdown.wait.ms: 50000
    controller.quorum.bootstrap.servers: barnabas-controller-0.barnabas-controller.barnabas.svc.cluster.local:7800,barnabas-controller-1.barnabas-controller.barnabas.svc.cluster.local:7800,barnabas-controller-2.barnabas-controller.barnabas.svc.cluster.local:7800
    default.replication.factor: 3
    min.insync.replicas: 2
  # For the shrink hooks: broker pods, brokers per pod, and controllers.
  release-size: 3 1 3
  # For commands in these pods: kubectl exec … -- barnabas topics list.
  client.sh: |
    BOOTSTRAP=barnabas-gateway.barnabas.svc.cluster.local:7600
    USERS=${BARNABAS_BARNABAS_SASL_PLAIN_USERS:-}
    PROFILE_DIR=/tmp
    # Writes the command line's profile from BOOTSTRAP, CONNECT, the mounted certificates and the first of USERS.
    export BARNABAS_PROFILE="${PROFILE_DIR:-/tmp}/client.properties"
    first_user() { # properties, url or json
      USERS=$USERS node -e '
        const text = process.env.USERS;
        let name, password;
        try {
          if (/^\s*\{\s*"/.test(text)) [[name, password]] = Object.entries(JSON.parse(text));
          else [, name, password] = /([^,:\s][^,:\r\n]*?)\s*:(.*?)(?:[,\r\n]+(?:[^,:\r\n]+:|\s*$)|$)/s.exec(text);
        } catch {
          console.error("The users Secret is invalid. It must list USER:PASSWORD pairs, or be a JSON object.");
          process.exit(1);
        }
        const escaped = (value) => value.replace(/\W/g, (unit) => "\\u" + unit.charCodeAt(0).toString(16).padStart(4, "0"));
        console.log({
          properties: "sasl.username=" + escaped(name) + "\nsasl.password=" + escaped(password),
          url: encodeURIComponent(name + ":" + password) + "@",
          json: JSON.stringify({ [name]: password }),
        }[process.argv[1]]);
      ' "$1"
    }
    # Commands may run concurrently, so the file is replaced atomically.
    draft=$(mktemp "$BARNABAS_PROFILE.XXXXXX")
    {
      echo "bootstrap.servers=$BOOTSTRAP"
      protocol=PLAINTEXT
      if [ -e /etc/barnabas-tls/ca.crt ]; then
        protocol=SSL
        echo "ssl.truststore.location=/etc/barnabas-tls/ca.crt"
        echo "ssl.keystore.location=/etc/barnabas-tls"
      fi
      if [ -n "${USERS:-}" ]; then
        protocol=SASL_SSL
        first_user properties || exit 1
      fi
      echo "security.protocol=$protocol"
    } > "$draft"
    mv "$draft" "$BARNABAS_PROFILE"
    if [ -n "${CONNECT:-}" ]; then
      export BARNABAS_CONNECT_URL="http://$CONNECT"
      if [ "$protocol" != PLAINTEXT ]; then
        export NODE_EXTRA_CA_CERTS=/etc/barnabas-tls/ca.crt
        BARNABAS_CONNECT_URL="https://${USERS:+$(first_user url)}$CONNECT"
      fi
    fi
---
# Source: barnabas/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: barnabas-gateway
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: gateway
data:
  barnabas.yaml: |
    controller.quorum.bootstrap.servers: barnabas-controller-0.barnabas-controller.barnabas.svc.cluster.local:7800,barnabas-controller-1.barnabas-controller.barnabas.svc.cluster.local:7800,barnabas-controller-2.barnabas-controller.barnabas.svc.cluster.local:7800
  # For commands in these pods: kubectl exec … -- barnabas topics list.
  client.sh: |
    BOOTSTRAP=barnabas-gateway.barnabas.svc.cluster.local:7600
    USERS=${BARNABAS_BARNABAS_SASL_PLAIN_USERS:-}
    PROFILE_DIR=/var/lib/barnabas
    # Writes the command line's profile from BOOTSTRAP, CONNECT, the mounted certificates and the first of USERS.
    export BARNABAS_PROFILE="${PROFILE_DIR:-/tmp}/client.properties"
    first_user() { # properties, url or json
      USERS=$USERS node -e '
        const text = process.env.USERS;
        let name, password;
        try {
          if (/^\s*\{\s*"/.test(text)) [[name, password]] = Object.entries(JSON.parse(text));
          else [, name, password] = /([^,:\s][^,:\r\n]*?)\s*:(.*?)(?:[,\r\n]+(?:[^,:\r\n]+:|\s*$)|$)/s.exec(text);
        } catch {
          console.error("The users Secret is invalid. It must list USER:PASSWORD pairs, or be a JSON object.");
          process.exit(1);
        }
        const escaped = (value) => value.replace(/\W/g, (unit) => "\\u" + unit.charCodeAt(0).toString(16).padStart(4, "0"));
        console.log({
          properties: "sasl.username=" + escaped(name) + "\nsasl.password=" + escaped(password),
          url: encodeURIComponent(name + ":" + password) + "@",
          json: JSON.stringify({ [name]: password }),
        }[process.argv[1]]);
      ' "$1"
    }
    # Commands may run concurrently, so the file is replaced atomically.
    draft=$(mktemp "$BARNABAS_PROFILE.XXXXXX")
    {
      echo "bootstrap.servers=$BOOTSTRAP"
      protocol=PLAINTEXT
      if [ -e /etc/barnabas-tls/ca.crt ]; then
        protocol=SSL
        echo "ssl.truststore.location=/etc/barnabas-tls/ca.crt"
        echo "ssl.keystore.location=/etc/barnabas-tls"
      fi
      if [ -n "${USERS:-}" ]; then
        protocol=SASL_SSL
        first_user properties || exit 1
      fi
      echo "security.protocol=$protocol"
    } > "$draft"
    mv "$draft" "$BARNABAS_PROFILE"
    if [ -n "${CONNECT:-}" ]; then
      export BARNABAS_CONNECT_URL="http://$CONNECT"
      if [ "$protocol" != PLAINTEXT ]; then
        export NODE_EXTRA_CA_CERTS=/etc/barnabas-tls/ca.crt
        BARNABAS_CONNECT_URL="https://${USERS:+$(first_user url)}$CONNECT"
      fi
    fi
---
# Source: barnabas/templates/broker.yaml
apiVersion: v1
kind: Service
metadata:
  name: barnabas-broker
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: broker
spec:
  # Headless: clients talk to the broker that leads a partition, not to any of them.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: broker
  ports:
    - name: grpc
      port: 7700
      targetPort: grpc
      appProtocol: grpc
---
# Source: barnabas/templates/controller.yaml
apiVersion: v1
kind: Service
metadata:
  name: barnabas-controller
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: controller
spec:
  # Headless: each controller has an address of its own, also while it is not ready, or a quorum
  # could never form.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: controller
  ports:
    - name: grpc
      port: 7800
      targetPort: grpc
      appProtocol: grpc
---
# Source: barnabas/templates/gateway.yaml
apiVersion: v1
kind: Service
metadata:
  name: barnabas-gateway
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: gateway
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: gateway
  ports:
    - name: grpc
      port: 7600
      targetPort: grpc
      appProtocol: grpc
    - name: http
      port: 7680
      targetPort: http
      appProtocol: http
---
# Source: barnabas/templates/gateway.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: barnabas-gateway
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: gateway
spec:
  replicas: 2
  strategy:
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: barnabas
      app.kubernetes.io/instance: barnabas
      app.kubernetes.io/component: gateway
  template:
    metadata:
      labels:
        app.kubernetes.io/component: gateway
        app.kubernetes.io/instance: barnabas
        app.kubernetes.io/name: barnabas
      annotations:
        checksum/config: b51f08b698d88d8027a935d9db649774949f5fb41a0c559bfee6a9a13225c72d
        config.alpha.linkerd.io/proxy-enable-native-sidecar: "true"
        config.beta.linkerd.io/proxy-enable-native-sidecar: "true"
        prometheus.io/port: "7680"
        prometheus.io/scrape: "true"
        sidecar.istio.io/nativeSidecar: "true"
    spec:
      serviceAccountName: default
      automountServiceAccountToken: false
      # Kubernetes would add variables such as BARNABAS_BROKER_SERVICE_HOST, which look like configuration.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsUser: 1000
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: barnabas
              app.kubernetes.io/instance: barnabas
              app.kubernetes.io/component: gateway
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: barnabas
              app.kubernetes.io/instance: barnabas
              app.kubernetes.io/component: gateway
      containers:
        - name: gateway
          image: barnabas:0.4.0
          imagePullPolicy: IfNotPresent
          command: [barnabas-gateway]
          args:
            - --config=/etc/barnabas/barnabas.yaml
            - --data-dir=/var/lib/barnabas
            - --log-level=info
            - --grace-ms=25000
            - --drain-ms=5000
          env:
            - name: BARNABAS_GATEWAY_LISTENERS
              value: CLIENT://[::]:7600
            - name: BARNABAS_SQL_STATE_DIR
              value: /var/lib/barnabas/sql
            - name: BARNABAS_HTTP_HOST
              value: "::"
          ports:
            - name: grpc
              containerPort: 7600
            - name: http
              containerPort: 7680
          startupProbe:
            tcpSocket:
              port: grpc
            periodSeconds: 2
            failureThreshold: 150
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 3
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 256Mi
          resizePolicy:
            - { resourceName: cpu, restartPolicy: NotRequired }
            - { resourceName: memory, restartPolicy: RestartContainer }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: data
              mountPath: /var/lib/barnabas
            - name: barnabas-tmp
              mountPath: /tmp
            - name: config
              mountPath: /etc/barnabas
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: barnabas-gateway
        - name: barnabas-tmp
          emptyDir: {}
        # It keeps nothing.
        - name: data
          emptyDir: {}
---
# Source: barnabas/templates/broker.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: barnabas-broker
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: broker
spec:
  serviceName: barnabas-broker
  replicas: 3
  # Brokers do not wait for each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: barnabas
      app.kubernetes.io/instance: barnabas
      app.kubernetes.io/component: broker
  template:
    metadata:
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: barnabas
        app.kubernetes.io/name: barnabas
      annotations:
        checksum/config: cd749da257dca68f2a4282e93ff78e7455c034004075c8f2f9cb3a31312edd82
        config.alpha.linkerd.io/proxy-enable-native-sidecar: "true"
        config.beta.linkerd.io/proxy-enable-native-sidecar: "true"
        prometheus.io/port: "7780"
        prometheus.io/scrape: "true"
        sidecar.istio.io/nativeSidecar: "true"
    spec:
      serviceAccountName: default
      automountServiceAccountToken: false
      # Kubernetes would add variables such as BARNABAS_BROKER_SERVICE_HOST, which look like configuration.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsUser: 1000
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: barnabas
              app.kubernetes.io/instance: barnabas
              app.kubernetes.io/component: broker
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: barnabas
              app.kubernetes.io/instance: barnabas
              app.kubernetes.io/component: broker
      containers:
        - name: broker
          image: barnabas:0.4.0
          imagePullPolicy: IfNotPresent
          command: [barnabas-broker]
          args:
            - --config=/etc/barnabas/barnabas.yaml
            - --data-dir=/var/lib/barnabas
            - --log-level=info
            - --grace-ms=115000
            - --drain-ms=5000
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: BARNABAS_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: BARNABAS_LISTENERS
              value: CLIENT://[::]:7700
            - name: BARNABAS_ADVERTISED_LISTENERS
              value: CLIENT://$(POD_NAME).barnabas-broker.barnabas.svc.cluster.local:7700
            # Several pods may run on one machine.
            - name: BARNABAS_BARNABAS_MACHINE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: BARNABAS_HTTP_HOST
              value: "::"
          ports:
            - name: grpc
              containerPort: 7700
            - name: http
              containerPort: 7780
          startupProbe:
            tcpSocket:
              port: grpc
            periodSeconds: 2
            failureThreshold: 150
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 3
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 1Gi
          resizePolicy:
            - { resourceName: cpu, restartPolicy: NotRequired }
            - { resourceName: memory, restartPolicy: RestartContainer }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: data
              mountPath: /var/lib/barnabas
            - name: barnabas-tmp
              mountPath: /tmp
            - name: config
              mountPath: /etc/barnabas
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: barnabas-broker
        - name: barnabas-tmp
          emptyDir: {}
  volumeClaimTemplates:
    # The API server adds the first two fields, which Argo CD would report as a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 50Gi
---
# Source: barnabas/templates/controller.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: barnabas-controller
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: controller
spec:
  serviceName: barnabas-controller
  replicas: 3
  # All at once: one alone cannot elect itself and would never be ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: barnabas
      app.kubernetes.io/instance: barnabas
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        app.kubernetes.io/component: controller
        app.kubernetes.io/instance: barnabas
        app.kubernetes.io/name: barnabas
      annotations:
        checksum/config: 3e23a078203a9ce72f53ea488e8ed1c9d08350a4a6cdd686bc29b572eb300b6d
        config.alpha.linkerd.io/proxy-enable-native-sidecar: "true"
        config.beta.linkerd.io/proxy-enable-native-sidecar: "true"
        prometheus.io/port: "7880"
        prometheus.io/scrape: "true"
        sidecar.istio.io/nativeSidecar: "true"
    spec:
      serviceAccountName: default
      automountServiceAccountToken: false
      # Kubernetes would add variables such as BARNABAS_BROKER_SERVICE_HOST, which look like configuration.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsUser: 1000
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: barnabas
              app.kubernetes.io/instance: barnabas
              app.kubernetes.io/component: controller
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: barnabas
              app.kubernetes.io/instance: barnabas
              app.kubernetes.io/component: controller
      containers:
        - name: controller
          image: barnabas:0.4.0
          imagePullPolicy: IfNotPresent
          command: [barnabas-controller]
          args:
            - --config=/etc/barnabas/barnabas.yaml
            - --data-dir=/var/lib/barnabas
            - --log-level=info
            - --grace-ms=25000
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: BARNABAS_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: BARNABAS_CONTROLLER_LISTENERS
              value: CONTROLLER://[::]:7800
            - name: BARNABAS_CONTROLLER_ADVERTISED_LISTENERS
              value: CONTROLLER://$(POD_NAME).barnabas-controller.barnabas.svc.cluster.local:7800
            - name: BARNABAS_BARNABAS_MACHINE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: BARNABAS_HTTP_HOST
              value: "::"
          ports:
            - name: grpc
              containerPort: 7800
            - name: http
              containerPort: 7880
          startupProbe:
            tcpSocket:
              port: grpc
            periodSeconds: 2
            failureThreshold: 150
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 3
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 256Mi
          resizePolicy:
            - { resourceName: cpu, restartPolicy: NotRequired }
            - { resourceName: memory, restartPolicy: RestartContainer }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: data
              mountPath: /var/lib/barnabas
            - name: barnabas-tmp
              mountPath: /tmp
            - name: config
              mountPath: /etc/barnabas
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: barnabas-controller
        - name: barnabas-tmp
          emptyDir: {}
  volumeClaimTemplates:
    # The API server adds the first two fields, which Argo CD would report as a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 5Gi
