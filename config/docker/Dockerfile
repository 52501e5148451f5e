# The DISEQ node image, from a globally installed tarball. It downloads nothing but the base image.
#   cd "$(npm root -g)/diseq" && docker build -t diseq -f config/docker/Dockerfile .
FROM node:26-bookworm-slim
LABEL org.opencontainers.image.title="DISEQ" \
      org.opencontainers.image.description="A node of DISEQ, a distributed message sequencer" \
      org.opencontainers.image.licenses="MIT"
WORKDIR /app
COPY package.json /app/
COPY node_modules /app/node_modules
COPY dist /app/dist
COPY contracts /app/contracts
COPY python /app/python
COPY spec /app/spec
COPY LICENSE /app/
RUN ln -s /app/dist/cli/main.js /usr/local/bin/diseq \
    # The node's home. A new volume mounted here inherits its owner.
    && install -d -o node -g node -m 0700 /data
ENV NODE_ENV=production \
    DISEQ_HOME=/data \
    # The blob proxy's open calls must outlast the container too.
    XDG_STATE_HOME=/data \
    DISEQ_HTTP=0.0.0.0:8080 \
    DISEQ_LOG_FORMAT=json \
    # The same settings as in src/cli/node-process.ts.
    MALLOC_ARENA_MAX=1 \
    NODE_OPTIONS=--max-semi-space-size=8
USER node
EXPOSE 8080 9080
# Liveness only: a node that is catching up is not ready, but must not be restarted.
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s --retries=3 \
    CMD ["node", "-e", "fetch('http://127.0.0.1:8080/health/live').then((reply) => process.exit(reply.ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["diseq"]
CMD ["start"]
