# An image with your app and preforkd. It runs as the user `node` and writes no files.

# The full image has git and a compiler, which are needed to install preforkd.
FROM node:24 AS packages
WORKDIR /srv
COPY package.json package-lock.json ./
RUN npm ci --omit=dev

FROM node:24-slim
WORKDIR /srv
ENV NODE_ENV=production
COPY --from=packages /srv/node_modules node_modules
# List your app's files here. Copying `.` would include your local node_modules.
COPY server.js package.json ./
# A numeric ID lets Kubernetes verify that the user is not root.
USER 1000
# Start preforkd directly, because npm or a shell would not forward SIGTERM.
ENTRYPOINT ["node", "node_modules/preforkd/dist/cli/main.js"]
CMD ["--listen", ":8000", "server.js"]
