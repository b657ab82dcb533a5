{{/* Who the pods are to Kubernetes, their certificates, and who may connect to them. */}}
{{- $name := include "barnabas.name" . }}
{{- if include "barnabas.createsServiceAccount" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "barnabas.serviceAccount" . }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
---
{{- end }}
{{- if and (eq .Values.mode "cluster") .Values.broker.rackFromNodeLabel }}
{{- $full := printf "%s-%s-broker" .Release.Namespace $name }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-broker
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $full }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $full }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $full }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}-broker
    namespace: {{ .Release.Namespace }}
{{- if include "barnabas.readsFromZone" . }}
  - kind: ServiceAccount
    name: {{ include "barnabas.gatewayAccount" . }}
    namespace: {{ .Release.Namespace }}
{{- if eq (include "barnabas.serviceAccount" .) "default" }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "barnabas.gatewayAccount" . }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
automountServiceAccountToken: false
{{- end }}
{{- end }}
---
{{- end }}
{{- if and .Values.tls.enabled .Values.tls.certManager.enabled }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
spec:
  secretName: {{ include "barnabas.tlsSecret" . }}
  duration: {{ .Values.tls.certManager.duration }}
  renewBefore: {{ .Values.tls.certManager.renewBefore }}
  privateKey: { rotationPolicy: Always }
  usages: [server auth, client auth]
  issuerRef:
    {{- required "tls.certManager.enabled requires tls.certManager.issuerRef" .Values.tls.certManager.issuerRef | toYaml | nindent 4 }}
  dnsNames:
    {{- range $role := list "broker" "controller" }}
    - "*.{{ $name }}-{{ $role }}.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}"
    {{- end }}
    - {{ include "barnabas.front" . }}
    - {{ $name }}-gateway.{{ .Release.Namespace }}.svc
    - {{ $name }}-gateway.{{ .Release.Namespace }}
    - {{ $name }}-gateway
    {{- if .Values.postgres.enabled }}
    {{- $postgres := printf "%s-postgres.%s" $name .Release.Namespace }}
    {{- range list (printf "%s.svc.%s" $postgres .Values.clusterDomain) (printf "%s.svc" $postgres) $postgres (printf "%s-postgres" $name) }}
    - {{ . }}
    {{- end }}
    {{- end }}
    {{- if .Values.broker.kafka.enabled }}
    {{- $broker := printf "%s-broker" $name }}
    {{- range list (printf "%s.%s.svc.%s" $broker .Release.Namespace .Values.clusterDomain) (printf "%s.%s.svc" $broker .Release.Namespace) (printf "%s.%s" $broker .Release.Namespace) $broker }}
    - {{ . }}
    {{- end }}
    {{- end }}
    {{- if .Values.kafka.enabled }}
    {{- $kafka := printf "%s-kafka.%s.svc" $name .Release.Namespace }}
    {{- range list (printf "*.%s.%s" $kafka .Values.clusterDomain) (printf "%s.%s" $kafka .Values.clusterDomain) $kafka (printf "%s-kafka.%s" $name .Release.Namespace) (printf "%s-kafka" $name) }}
    - {{ . | quote }}
    {{- end }}
    {{- with .Values.kafka.external }}
    {{- if and .enabled (or (not $.Values.broker.external.enabled) (ne .domain $.Values.broker.external.domain)) }}
    - {{ printf "*.%s" .domain | quote }}
    {{- end }}
    {{- end }}
    {{- end }}
    {{- if .Values.connect.enabled }}
    {{- $connect := printf "%s-connect.%s" $name .Release.Namespace }}
    {{- range list (include "barnabas.connect" . | trimSuffix ":8083") (printf "%s.svc" $connect) $connect (printf "%s-connect" $name) }}
    - {{ . }}
    {{- end }}
    {{- end }}
    {{- with .Values.broker.external }}
    {{- if and .enabled .domain }}
    - {{ printf "%s%s" (ternary "" "*." (eq .type "NodePort")) .domain | quote }}
    {{- end }}
    {{- end }}
    {{- $external := .Values.tls.certManager.dnsNames | default list }}
    {{- range $service := concat (list .Values.gateway.service) (ternary (list .Values.postgres.service) list .Values.postgres.enabled) }}
    {{- $external = concat $external (get ($service.annotations | default dict) "external-dns.alpha.kubernetes.io/hostname" | nospace | splitList ",") }}
    {{- end }}
    {{- range $external | compact | uniq }}
    - {{ trimSuffix "." . | quote }}
    {{- end }}
  {{- with .Values.tls.certManager.ipAddresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
---
{{- end }}
{{- if and (eq .Values.mode "cluster") .Values.networkPolicy.enabled }}
{{- $release := dict "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "barnabas" "app.kubernetes.io/instance" .Release.Name)) }}
{{- $further := omit (include "barnabas.brokerPorts" . | fromYaml) "grpc" }}
{{- $ports := dict "controller" (list 7800 7880) "broker" (list 7700 7780) "gateway" (list 7600 7680) "kafka" (list 9092 7680) "connect" (list 8083 7680) }}
{{- range $role := concat (list "controller" "broker" "gateway") (ternary (list "kafka") list .Values.kafka.enabled) (ternary (list "connect") list .Values.connect.enabled) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-{{ $role }}
  labels:
    {{- include "barnabas.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "barnabas.selector" (dict "root" $ "role" $role) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from: {{ list $release | toJson }}
    - ports: [{ port: {{ last (index $ports $role) }} }]
      {{- with $.Values.networkPolicy.monitoring }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if ne $role "controller" }}
    - ports: [{ port: {{ first (index $ports $role) }} }{{ if and (eq $role "gateway") $.Values.postgres.enabled }}, { port: 5432 }{{ end }}
        {{- if eq $role "broker" }}{{ range $port, $number := $further }}{{ if or (hasPrefix "grpc" $port) (hasPrefix "kafka" $port) }}, { port: {{ int $number }} }{{ end }}{{ end }}{{ end }}]
      {{- with $.Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- if and (eq $role "broker") $.Values.broker.external.enabled }}
    - ports: [{ port: {{ include "barnabas.externalPort" $ }} }
        {{- range $port, $number := $further }}{{ if or (hasPrefix "external-" $port) (and $.Values.broker.kafka.external (hasPrefix "kafka" $port)) }}, { port: {{ int $number }} }{{ end }}{{ end }}]
    {{- end }}
    {{- if and (eq $role "gateway") $.Values.gateway.keda.caSecret }}
    - ports: [{ port: 7601 }]
    {{- end }}
    {{- if and (eq $role "kafka") $.Values.kafka.external.enabled }}
    - ports: [{ port: 9092 }]
    {{- end }}
---
{{- end }}
{{- end }}
