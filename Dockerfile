# Builds the image on any system with Docker: docker build -t weir .
ARG GO_IMAGE=golang:1.26
ARG DEBIAN_IMAGE=debian:12-slim

FROM ${GO_IMAGE} AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags '-s -w' -o /weir ./cmd/weir

FROM ${DEBIAN_IMAGE} AS layout
RUN set -- bash-static busybox-static ca-certificates; \
    dpkg-query --status "$@" >/dev/null 2>&1 || apt-get update
COPY Dockerfile /src/
COPY deploy /src/deploy
COPY --from=build /weir /weir
RUN sh /src/deploy/layout /image /weir

# make image uses only this stage, with files from its own machine (see deploy/layout).
FROM scratch
COPY --from=layout /image/root/ /

# With this variable, the broker listens on all addresses, finds the volume for its data, and prints
# the lines that container libraries wait for.
ENV WEIR_CONTAINER=true \
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/opt/kafka/bin

WORKDIR /opt/kafka
# Without a group here, the user also gets the groups of /etc/group. It is in the group root, like the
# users of Strimzi's and Bitnami's images, whose launchers and volumes grant access to that group.
USER 1000
EXPOSE 9092
VOLUME /data
ENTRYPOINT ["/entrypoint.sh"]
CMD ["/etc/kafka/docker/run"]
