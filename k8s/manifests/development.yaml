# Rendered from k8s/chart by node scripts/k8s.mjs (mode=development, namespace barnabas); change it there.
---
# Source: barnabas/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: barnabas
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: all-in-one
data:
  barnabas.yaml: |
    {}
---
# Source: barnabas/templates/development.yaml
apiVersion: v1
kind: Service
metadata:
  name: barnabas
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: all-in-one
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: all-in-one
  ports:
    - name: grpc
      port: 7600
      targetPort: grpc
      appProtocol: grpc
    - name: http
      port: 7680
      targetPort: http
      appProtocol: http
    - name: broker
      port: 7700
      targetPort: broker
      appProtocol: grpc
---
# Source: barnabas/templates/development.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: barnabas
  labels:
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: barnabas-0.4.0
    app.kubernetes.io/name: barnabas
    app.kubernetes.io/instance: barnabas
    app.kubernetes.io/component: all-in-one
spec:
  serviceName: barnabas
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: barnabas
      app.kubernetes.io/instance: barnabas
      app.kubernetes.io/component: all-in-one
  template:
    metadata:
      labels:
        app.kubernetes.io/component: all-in-one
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
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsUser: 1000
      containers:
        - name: barnabas
          image: barnabas:0.4.0
          imagePullPolicy: IfNotPresent
          args:
            - start
            - --config=/etc/barnabas/barnabas.yaml
            - --data-dir=/var/lib/barnabas
            - --log-level=info
            - --grace-ms=55000
          env:
            - name: BARNABAS_LISTENERS
              value: CLIENT://[::]:7700
            - name: BARNABAS_ADVERTISED_LISTENERS
              value: CLIENT://barnabas-0.barnabas.barnabas.svc.cluster.local:7700
            - name: BARNABAS_GATEWAY_LISTENERS
              value: CLIENT://[::]:7600
            - name: BARNABAS_HTTP_HOST
              value: "::"
          ports:
            - name: grpc
              containerPort: 7600
            - name: http
              containerPort: 7680
            - name: broker
              containerPort: 7700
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
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 512Mi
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
            name: barnabas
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
            storage: 10Gi
