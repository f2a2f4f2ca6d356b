# In the root of the repository: docker build -f deploy/Dockerfile -t kv .
FROM node:24-bookworm AS build
WORKDIR /build
COPY . .
RUN npm ci
RUN npm pack
RUN npm install --global --prefix /installed --allow-scripts=better-sqlite3,zstd-napi ./kv-*.tgz @aws-sdk/client-s3@3

FROM node:24-bookworm-slim
COPY --from=build /installed /usr/local
# A new volume takes its owner from here.
RUN install --directory --owner=10001 --group=10001 /data
WORKDIR /data
# Only /data can be written, and kv restore needs temporary files.
ENV TMPDIR=/data
# With NODE_OPTIONS=--import, Node starts its thread pool before kv can enlarge it.
ENV UV_THREADPOOL_SIZE=40
USER 10001:10001
EXPOSE 7400
ENTRYPOINT ["kv"]
CMD ["join", "/invitation"]
