# The image of a server. docs/deploy/README.md explains how to use it.

FROM node:26-slim AS build
WORKDIR /quorate
COPY package.json package-lock.json .npmrc ./
COPY bin/packages bin/packages
RUN npm ci --ignore-scripts --no-progress --include-workspace-root --workspace bin/packages/library
COPY . .
RUN npm pack && npm install --global --prefix /installed quorate-*.tgz

FROM node:26-slim
COPY --from=build /installed /usr/local
RUN install --directory --owner=node --group=node --mode=700 /data /secret
USER node
VOLUME /data
ENV QUORATE_DATA=/data QUORATE_LISTEN=[::]:5555 QUORATE_METRICS_LISTEN=127.0.0.1:9464
# A secret that the server makes must outlast the container.
ENV XDG_CONFIG_HOME=/data/.config
# A forwarded port can make any client look like an account of the container.
ENV QUORATE_LOCAL_ACCOUNTS=none
EXPOSE 5555
HEALTHCHECK --start-period=1m \
  CMD ["node", "-e", "fetch('http://127.0.0.1:9464/livez').then(r=>process.exit(r.ok?0:1))"]
ENTRYPOINT ["quorate"]
CMD ["start"]
