# One image with four commands: barnabas, barnabas-broker, barnabas-controller and barnabas-gateway.
#   docker build -f k8s/Dockerfile --build-arg SOURCE_COMMIT=$(git rev-parse HEAD) -t barnabas:0.4.0 .
# docs/containers.md shows how to run it. The base image is pinned by digest; to update it, see k8s/README.md#the-image.
ARG NODE_IMAGE=node:26.10.0-bookworm-slim@sha256:662933cf47f013bc8e4beb31a6116448427a82057ba7c42c97e4c5ba766504c2
FROM ${NODE_IMAGE} AS build
WORKDIR /app
COPY package.json package-lock.json ./
COPY config/tsconfig.base.json config/
COPY bin/ bin/
COPY scripts/ scripts/
COPY packages/ packages/
COPY services/ services/
COPY k8s/barnabas.sh /usr/local/bin/barnabas
# The commit that `barnabas --version` reports.
ARG SOURCE_COMMIT
# The prepare script of package.json compiles the code. Without scripts/, the commands never try to compile it again.
RUN npm ci --no-audit --no-fund && npm prune --omit=dev --ignore-scripts --no-audit --no-fund && node scripts/fill-code-cache.mjs sh /usr/local/bin/barnabas && rm -rf scripts packages/*/*/src services/*/src

FROM ${NODE_IMAGE}
ENV NODE_ENV=production
# A published port does not reach the loopback address. This applies only if no listener is configured.
ENV BARNABAS_DEFAULT_HOST=0.0.0.0
WORKDIR /app
COPY --from=build --chown=node:node /app/ ./
COPY --chown=node:node k8s/barnabas.sh /usr/local/bin/barnabas
RUN for service in broker controller gateway; do ln -s barnabas /usr/local/bin/barnabas-$service; done
# OpenShift runs it as a user of its own, in group 0.
RUN mkdir /var/lib/barnabas && chown node:0 /var/lib/barnabas && chmod g=u /var/lib/barnabas
# The user `node`, by number: Kubernetes cannot check runAsNonRoot against a name.
USER 1000
VOLUME /var/lib/barnabas
EXPOSE 7600 7680 7700 7800
# exec form: the process gets SIGTERM itself and shuts down gracefully.
ENTRYPOINT ["barnabas"]
CMD ["start", "--data-dir", "/var/lib/barnabas"]
