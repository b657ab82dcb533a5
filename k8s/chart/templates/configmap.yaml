{{- if eq .Values.mode "cluster" }}
{{- range $role := concat (list "controller" "broker" "gateway") (ternary (list "kafka") list .Values.kafka.enabled) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "barnabas.name" $ }}-{{ $role }}
  labels:
    {{- include "barnabas.labels" $ | nindent 4 }}
    {{- include "barnabas.selector" (dict "root" $ "role" $role) | nindent 4 }}
data:
  barnabas.yaml: |
    {{- $own := dict "controller.quorum.bootstrap.servers" (include "barnabas.controllers" $) }}
    {{- if eq $role "controller" }}
    {{- $_ := set $own "cluster.id" (include "barnabas.clusterId" $) }}
    {{- with include "barnabas.founders" $ }}
    {{- $_ := set $own "controller.quorum.voters" . }}
    {{- end }}
    {{- end }}
    {{- toYaml (mergeOverwrite $own (fromYaml (include "barnabas.ownConfig" (dict "root" $ "role" $role)))) | nindent 4 }}
  {{- if eq $role "broker" }}
  # For the shrink hooks: broker pods, brokers per pod, and controllers.
  release-size: {{ $.Values.broker.replicas }} {{ include "barnabas.perPod" $ }} {{ $.Values.controller.replicas }}
  {{- end }}
  # For commands in these pods: kubectl exec … -- barnabas topics list.
  client.sh: |
    BOOTSTRAP={{ include "barnabas.front" $ }}:7600
    {{- if $.Values.connect.enabled }}
    CONNECT={{ include "barnabas.connect" $ }}
    {{- end }}
    {{- if $.Values.auth.enabled }}
    {{- /* A pod of an earlier chart receives this script before it is replaced, and has only the variable. */}}
    USERS=${BARNABAS_BARNABAS_SASL_PLAIN_USERS:-$(cat /etc/barnabas-users/users)}
    {{- else }}
    USERS=${BARNABAS_BARNABAS_SASL_PLAIN_USERS:-}
    {{- end }}
    {{- /* The profile contains a password, so it stays off persistent volumes. */}}
    PROFILE_DIR={{ ternary "/var/lib/barnabas" "/tmp" (eq $role "gateway") }}
    {{- $.Files.Get "scripts/profile.sh" | nindent 4 }}
  {{- with (index $.Values $role).files }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
---
{{- end }}
{{- else }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "barnabas.name" . }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
    {{- include "barnabas.selector" (dict "root" . "role" "all-in-one") | nindent 4 }}
data:
  barnabas.yaml: |
    {{- toYaml (default dict .Values.config) | nindent 4 }}
{{- end }}
