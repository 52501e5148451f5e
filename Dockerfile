# The DISEQ node image. A multi-stage build leaves only Node, the program and its runtime dependencies.
#   docker build -t diseq .
#   docker run --rm diseq --help
FROM node:26-bookworm-slim AS build
WORKDIR /app
COPY package.json package-lock.json ./
# Skip install scripts: native addons are prebuilt, and the base image provides the pinned Node.
RUN npm ci --ignore-scripts --no-audit --no-fund --loglevel=error
COPY tsconfig.json tsconfig.build.json ./
COPY scripts scripts
COPY src src
RUN node scripts/build.mjs \
    # Most dependencies are now bundled into dist. The shipped manifest lists the rest.
    && node scripts/manifest.mjs > shipped.json \
    && mv shipped.json package.json \
    && npm prune --omit=dev --ignore-scripts --no-audit --no-fund --loglevel=error \
    # Remove files that a node never reads (but keep licences), and native addons for other platforms.
    && find node_modules dist -type f \( -name '*.map' -o -name '*.d.ts' -o -name '*.d.cts' -o -name '*.d.mts' -o -name '*.md' \
        -o -path 'node_modules/classic-level/deps/*' \) -not -iname 'licen*' -not -iname 'copying*' -delete \
    && find node_modules -type d -path '*/prebuilds/*' -not -name 'linux-*' -prune -exec rm -rf {} + \
    && rm -rf node_modules/.bin

FROM node:26-bookworm-slim
LABEL org.opencontainers.image.title="DISEQ" \
      org.opencontainers.image.description="A node of DISEQ, a distributed message sequencer" \
      org.opencontainers.image.licenses="MIT"
WORKDIR /app
COPY --from=build /app/package.json /app/
COPY --from=build /app/node_modules /app/node_modules
COPY --from=build /app/dist /app/dist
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
