# Builds the image on any system with Docker: docker build -t weir .
ARG GO_IMAGE=golang:1.27
ARG DEBIAN_IMAGE=debian:12-slim

# Docker compares copied files by their content, so only a change of what remains in /src compiles again.
FROM --platform=${BUILDPLATFORM:-linux} ${GO_IMAGE} AS source
COPY . /src/
RUN cd /src && head=$(sed 's/^ref: //' .git/HEAD 2>/dev/null); \
    { cat ".git/$head" || grep " $head\$" .git/packed-refs || echo "$head"; } 2>/dev/null | \
      sed -n 's/^\([0-9a-f]\{12\}\).*/\1/p' >/commit; \
    rm -rf .git deploy

# The compiler runs on the builder's architecture. Another commit with the same code is only linked.
FROM --platform=${BUILDPLATFORM:-linux} ${GO_IMAGE} AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY --from=source /src/ ./
ARG TARGETARCH
ENV CGO_ENABLED=0 GOARCH=${TARGETARCH}
RUN go build -trimpath -ldflags '-s -w' -o /dev/null ./cmd/weir
COPY --from=source /commit /commit
RUN go build -trimpath -ldflags "-s -w -X main.commit=$(cat /commit)" -o /weir ./cmd/weir

# make image uses only this stage, with a binary from its own machine (see deploy/layout).
FROM ${DEBIAN_IMAGE}
# Health checks and scripts call these programs. As in Confluent's images, nc is Nmap's, which exits when
# its input and the connection have ended. GNU awk has the functions of both mawk and busybox's awk.
# The netstat of Debian's busybox lacks -p.
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
      busybox-static ca-certificates curl gawk ncat net-tools openssl procps wget && \
    apt-get clean && rm -rf /var/lib/apt/lists/* /var/cache/debconf/*-old /var/lib/dpkg/*-old
COPY --from=build /weir /weir
COPY deploy/image /tmp/image
COPY deploy/setup /tmp/
RUN bash /tmp/setup

# With this variable, the broker listens on all addresses, finds the volume for its data, and prints
# the lines that container libraries wait for.
ENV WEIR_CONTAINER=true \
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/opt/kafka/bin

WORKDIR /opt/kafka
# Without a group here, the user also gets the groups of /etc/group. It is in the group root, like the
# users of Strimzi's and Bitnami's images, whose launchers and volumes grant access to that group.
USER 1000
EXPOSE 9092
# Declare no other volume: Docker would mount an empty one over the data in a user's volume at a parent directory.
VOLUME /data
ENTRYPOINT ["/entrypoint.sh"]
CMD ["/etc/kafka/docker/run"]
