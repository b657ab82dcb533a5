{{- define "barnabas.developmentEnv" -}}
- name: BARNABAS_LISTENERS
  value: CLIENT://[::]:7700
- name: BARNABAS_ADVERTISED_LISTENERS
  value: CLIENT://{{ .name }}-0.{{ .name }}.{{ .root.Release.Namespace }}.svc.{{ .root.Values.clusterDomain }}:7700
- name: BARNABAS_GATEWAY_LISTENERS
  value: CLIENT://[::]:7600
{{- with (.root.Values.push).allowedDestinations }}
- name: BARNABAS_PUSH_ALLOWED_DESTINATIONS
  value: {{ join "," . | quote }}
{{- end }}
{{- end -}}
{{- if eq .Values.mode "development" }}
{{- $name := include "barnabas.name" . }}
{{- $place := dict "root" . "role" "all-in-one" "name" $name }}
{{- $selector := include "barnabas.selector" $place }}
{{- if or .Values.tls.enabled .Values.auth.enabled }}{{ fail "tls.enabled and auth.enabled require mode=cluster" }}{{ end }}
{{- if .Values.postgres.enabled }}{{ fail "postgres.enabled requires mode=cluster" }}{{ end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
    {{- $selector | nindent 4 }}
spec:
  {{- with $.Values.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - name: grpc
      port: 7600
      targetPort: grpc
      appProtocol: {{ include "barnabas.appProtocol" (dict "root" $ "role" "all-in-one" "listener" "CLIENT") }}
    - name: http
      port: 7680
      targetPort: http
      appProtocol: {{ include "barnabas.httpScheme" (toYaml (default dict .Values.config)) }}
    - name: broker
      port: 7700
      targetPort: broker
      appProtocol: {{ include "barnabas.appProtocol" (dict "root" $ "role" "all-in-one" "listener" "CLIENT") }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
    {{- $selector | nindent 4 }}
  {{- with include "barnabas.annotations" .Values.development | trim }}
  {{- . | nindent 2 }}
  {{- end }}
spec:
  serviceName: {{ $name }}
  replicas: 1
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    {{- include "barnabas.pod" (merge (dict
      "values" (merge (dict "terminationGracePeriodSeconds" 60) .Values.development)
      "config" (toYaml (default dict .Values.config))
      "container" "barnabas"
      "port" 7600 "httpPort" 7680 "keepsData" true
      "ports" "- name: broker\n  containerPort: 7700"
      "env" (include "barnabas.developmentEnv" $place)) $place) | trim | nindent 4 }}
  {{- include "barnabas.dataClaim" (dict "root" . "values" .Values.development) | nindent 2 }}
{{- end }}
