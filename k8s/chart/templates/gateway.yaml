{{- define "barnabas.gatewayEnv" -}}
- name: BARNABAS_GATEWAY_LISTENERS
  value: CLIENT://[::]:7600{{ if .root.Values.gateway.keda.caSecret }},KEDA://[::]:7601{{ end }}
{{- if .root.Values.postgres.enabled }}
# Protected as the gRPC listener of this name.
- name: BARNABAS_POSTGRES_LISTENER
  value: CLIENT://[::]:5432
{{- end }}
- name: BARNABAS_SQL_STATE_DIR
  value: /var/lib/barnabas/sql
{{- if and .root.Values.connect.enabled .root.Values.tls.enabled }}
- name: NODE_EXTRA_CA_CERTS
  value: /etc/barnabas-tls/ca.crt
{{- end }}
{{- if and .root.Values.connect.enabled .root.Values.auth.enabled }}
- name: BARNABAS_CONSOLE_CONNECT_BASIC_AUTH_USER_INFO
  valueFrom:
    secretKeyRef:
      name: {{ .root.Values.auth.secretName }}
      key: users
{{- end }}
{{- if dig "sso" "enabled" false .root.Values.gateway }}
{{- $secret := required "gateway.sso.enabled requires gateway.sso.secretName" .root.Values.gateway.sso.secretName }}
- name: BARNABAS_CONSOLE_OIDC_SESSION_SECRET
  valueFrom:
    secretKeyRef: { name: {{ $secret | quote }}, key: session-secret }
- name: BARNABAS_CONSOLE_OIDC_CLIENT_SECRET
  valueFrom:
    secretKeyRef: { name: {{ $secret | quote }}, key: client-secret, optional: true }
{{- end }}
{{- end -}}
{{/* Whether gateways know their zone. Empty means no. */}}
{{- define "barnabas.readsFromZone" -}}
{{- if and (eq .Values.mode "cluster") .Values.broker.rackFromNodeLabel .Values.gateway.readFromZone }}yes{{ end -}}
{{- end -}}
{{/* The account with which gateways read their node. That permission is never given to the namespace's default account. */}}
{{- define "barnabas.gatewayAccount" -}}
{{- $shared := include "barnabas.serviceAccount" . -}}
{{- ternary (printf "%s-gateway" (include "barnabas.name" .)) $shared (eq $shared "default") -}}
{{- end -}}
{{- if and (dig "sso" "enabled" false .Values.gateway) (ne .Values.mode "cluster") }}{{ fail "gateway.sso.enabled requires mode=cluster" }}{{ end }}
{{- if eq .Values.mode "cluster" }}
{{- $name := printf "%s-gateway" (include "barnabas.name" .) }}
{{- $place := dict "root" . "role" "gateway" "name" $name }}
{{- $selector := include "barnabas.selector" $place }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
    {{- $selector | nindent 4 }}
  {{- $annotations := deepCopy (.Values.gateway.service.annotations | default dict) }}
  {{- $ingress := .Values.gateway.ingress | default dict }}
  {{- if and $ingress.enabled (eq ($ingress.controller | default "") "traefik") }}
  {{- /* Traefik takes the backend's protocol from the Service. */}}
  {{- $annotations = merge $annotations (dict "traefik.ingress.kubernetes.io/service.serversscheme" (ternary "https" "h2c" .Values.tls.enabled)) }}
  {{- end }}
  {{- with $annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $.Values.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  type: {{ .Values.gateway.service.type }}
  {{- if and .Values.gateway.service.trafficDistribution (semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version) }}
  trafficDistribution: {{ .Values.gateway.service.trafficDistribution }}
  {{- end }}
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - name: grpc
      port: 7600
      targetPort: grpc
      appProtocol: {{ .Values.gateway.service.appProtocol | default (include "barnabas.appProtocol" (dict "root" $ "role" "gateway" "listener" "CLIENT")) }}
    - name: http
      port: 7680
      targetPort: http
      appProtocol: {{ include "barnabas.httpScheme" (include "barnabas.ownConfig" $place) }}
    {{- if .Values.gateway.keda.caSecret }}
    - name: keda
      port: 7601
      targetPort: keda
      appProtocol: {{ include "barnabas.appProtocol" (dict "root" $ "role" "gateway" "listener" "KEDA") }}
    {{- end }}
---
{{- if .Values.postgres.enabled }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "barnabas.name" . }}-postgres
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
    {{- $selector | nindent 4 }}
  {{- with .Values.postgres.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $.Values.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  type: {{ .Values.postgres.service.type }}
  # A client cancels a statement by another connection, which must come to the same gateway.
  sessionAffinity: ClientIP
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - name: postgres
      port: 5432
      targetPort: postgres
      # PostgreSQL negotiates TLS inside its own protocol.
      appProtocol: tcp
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
    {{- $selector | nindent 4 }}
  {{- with include "barnabas.annotations" .Values.gateway | trim }}
  {{- . | nindent 2 }}
  {{- end }}
spec:
  replicas: {{ .Values.gateway.replicas }}
  strategy:
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    {{- $more := dict }}
    {{- $ports := list }}
    {{- $mounts := list }}
    {{- $volumes := list }}
    {{- if .Values.postgres.enabled }}
    {{- $ports = append $ports "- name: postgres\n  containerPort: 5432" }}
    {{- end }}
    {{- with .Values.gateway.keda.caSecret }}
    {{- $ports = append $ports "- name: keda\n  containerPort: 7601" }}
    {{- $mounts = append $mounts "- name: keda\n  mountPath: /etc/barnabas-keda\n  readOnly: true" }}
    {{- $volumes = append $volumes (printf "- name: keda\n  secret:\n    secretName: %s\n    defaultMode: 0440" .) }}
    {{- end }}
    {{- if include "barnabas.readsFromZone" . }}
    {{- $mounts = append $mounts "- { name: rack, mountPath: /run/barnabas, readOnly: true }" }}
    {{- $volumes = append $volumes (include "barnabas.rackVolumes" .) }}
    {{- $_ := set $more "initContainers" (include "barnabas.rackContainer" .) }}
    {{- $_ := set $more "serviceAccount" (include "barnabas.gatewayAccount" .) }}
    {{- $_ := set $more "command" (toYaml (list "sh" "-ec" "export BARNABAS_BROKER_RACK=\"$(cat /run/barnabas/rack)\"; exec barnabas-gateway \"$@\"" "barnabas-gateway")) }}
    {{- end }}
    {{- $_ := set $more "volumeMounts" (join "\n" $mounts) }}
    {{- $_ := set $more "volumes" (join "\n" $volumes) }}
    {{- with $ports }}
    {{- $_ := set $more "ports" (join "\n" .) }}
    {{- end }}
    {{- include "barnabas.pod" (merge $more (dict
      "values" .Values.gateway
      "config" (include "barnabas.ownConfig" $place)
      "port" 7600 "httpPort" 7680 "keepsData" false
      "env" (include "barnabas.gatewayEnv" $place)) $place) | trim | nindent 4 }}
---
{{ include "barnabas.disruptionBudget" $place }}
{{- end }}
