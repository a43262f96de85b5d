# Pack preforkd. On Alpine, first: apk add git build-base python3 linux-headers
FROM node:24 AS preforkd
ARG PREFORKD_GIT
WORKDIR /preforkd
RUN git clone "$PREFORKD_GIT" . && npm ci --ignore-scripts && npm pack

# Build your app, with any package manager.
FROM node:24 AS app
WORKDIR /srv/app
COPY . .
RUN npm ci && npm run build --if-present && npm prune --omit=dev

FROM node:24-slim
COPY --from=preforkd /preforkd/preforkd-*.tgz /srv/preforkd.tgz
RUN npm install --prefix /srv /srv/preforkd.tgz
WORKDIR /srv/app
COPY --from=app /srv/app .
# Next.js listens on HOSTNAME. /dev/shm stays writable on a read-only root.
ENV NODE_ENV=production HOSTNAME=0.0.0.0 PREFORKD_TMPDIR=/dev/shm
ENV PATH=/srv/node_modules/.bin:$PATH
USER 1000:1000
HEALTHCHECK CMD ["preforkd", "status", "--ready"]
ENTRYPOINT ["preforkd"]
CMD ["--container", "server.js"]
