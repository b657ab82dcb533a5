{{- /* Access to the gateways from outside Kubernetes (docs/proxies.md). Values reused from an earlier release lack these keys. */}}
{{- $ingress := .Values.gateway.ingress | default dict }}
{{- $route := .Values.gateway.grpcRoute | default dict }}
{{- $name := printf "%s-gateway" (include "barnabas.name" .) }}
{{- $selector := include "barnabas.selector" (dict "root" . "role" "gateway") }}
{{- if and (or $ingress.enabled $route.enabled) (ne .Values.mode "cluster") }}
{{- fail "gateway.ingress and gateway.grpcRoute require mode=cluster" }}
{{- end }}
{{- if $ingress.enabled }}
{{- $host := required "gateway.ingress.enabled requires gateway.ingress.host" $ingress.host }}
{{- $controller := $ingress.controller | default "nginx" }}
{{- $annotations := dict }}
{{- if eq $controller "nginx" }}
{{- $annotations = dict
  "nginx.ingress.kubernetes.io/backend-protocol" (ternary "GRPCS" "GRPC" .Values.tls.enabled)
  "nginx.ingress.kubernetes.io/proxy-body-size" "0"
  "nginx.ingress.kubernetes.io/proxy-read-timeout" "3600"
  "nginx.ingress.kubernetes.io/proxy-send-timeout" "3600" }}
{{- else if eq $controller "traefik" }}
{{- $annotations = dict "traefik.ingress.kubernetes.io/router.tls" "true" }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
    {{- $selector | nindent 4 }}
  {{- with mergeOverwrite $annotations ($ingress.annotations | default dict) }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $ingress.ingressClassName | default (ternary "" $controller (eq $controller "other")) }}
  ingressClassName: {{ . }}
  {{- end }}
  # Without a Secret the controller uses its default certificate.
  tls:
    - hosts: [{{ $host | quote }}]
      {{- with $ingress.tlsSecretName }}
      secretName: {{ . }}
      {{- end }}
  rules:
    - host: {{ $host | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ $name }}
                port: { name: grpc }
---
{{- end }}
{{- if $route.enabled }}
{{- if not $route.parentRefs }}{{ fail "gateway.grpcRoute.enabled requires gateway.grpcRoute.parentRefs, which names the Gateway to attach to" }}{{ end }}
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata:
  name: {{ $name }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
    {{- $selector | nindent 4 }}
  {{- with $route.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  parentRefs:
    {{- toYaml $route.parentRefs | nindent 4 }}
  {{- with $route.hostnames }}
  hostnames:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    - backendRefs:
        - { name: {{ $name }}, port: 7600 }
{{- end }}
