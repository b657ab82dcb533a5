# One image with four commands: barnabas, barnabas-broker, barnabas-controller and barnabas-gateway.
#   docker build -f k8s/Dockerfile -t barnabas:0.2.0 .
# Node's image is named by its digest, so that each build has the same. For a later one: k8s/README.md#the-image.
ARG NODE_IMAGE=node:22.23.2-bookworm-slim@sha256:83f487e0a63425e5b4d146fb5e5be574bcbe1b7b843d3ebafdd95eaf7767a7e5
FROM ${NODE_IMAGE} AS build
WORKDIR /app
COPY package.json package-lock.json tsconfig.base.json ./
COPY scripts/ scripts/
COPY packages/ packages/
COPY services/ services/
# Compiles, too: the prepare script of package.json.
RUN npm ci --no-audit --no-fund && npm prune --omit=dev --ignore-scripts --no-audit --no-fund && rm -rf packages/*/src services/*/src

FROM ${NODE_IMAGE}
ENV NODE_ENV=production
WORKDIR /app
COPY --from=build --chown=node:node /app/ ./
COPY --chown=node:node k8s/barnabas.sh /usr/local/bin/barnabas
RUN for service in broker controller gateway; do ln -s barnabas /usr/local/bin/barnabas-$service; done
# OpenShift runs it as a user of its own, in group 0.
RUN mkdir /var/lib/barnabas && chown node:0 /var/lib/barnabas && chmod g=u /var/lib/barnabas
USER node
VOLUME /var/lib/barnabas
EXPOSE 7600 7680 7700 7800
# exec form: the process gets SIGTERM itself and stops in good order.
ENTRYPOINT ["barnabas"]
CMD ["start", "--data-dir", "/var/lib/barnabas"]
