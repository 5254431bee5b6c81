# The Holdfast image: a static binary with embedded CA roots, and a data directory. Build it from
# the repository root:
#
#   docker build -f deploy/Dockerfile -t holdfast:devel --build-arg VERSION=$(git describe --tags --always --dirty) .
#
# Add --build-arg PROGRAM=holdfast-chaos to build the chaos testing image.
#
# `make image` builds an equivalent image without a container engine. The binary is reproducible. To
# make the whole image reproducible, add --build-arg SOURCE_DATE_EPOCH=0 and BuildKit's --output
# type=docker,rewrite-timestamp=true.

FROM golang:1.26.10 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETOS=linux
ARG TARGETARCH=
ARG VERSION=devel
ARG PROGRAM=holdfast
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH \
    go build -trimpath -buildvcs=false -ldflags "-s -w -X main.release=$VERSION" -o /out/holdfast ./cmd/$PROGRAM \
    && mkdir /out/data

FROM scratch
ARG VERSION=devel
LABEL org.opencontainers.image.title=holdfast \
      org.opencontainers.image.description="Self-hosted, clustered runtime for durable objects" \
      org.opencontainers.image.licenses=Apache-2.0 \
      org.opencontainers.image.version=$VERSION
COPY --from=build --chown=65532:65532 /out/data /data
COPY --from=build /out/holdfast /holdfast

# Listen on all interfaces of the container. The node then requires --auth, which is left
# unset so that running without authentication is an explicit choice. The admin API requires a token,
# and the peer listeners start only in cluster mode.
ENV HOLDFAST_DATA=/data \
    HOLDFAST_HTTP=0.0.0.0:8080 \
    HOLDFAST_ADMIN=0.0.0.0:8081 \
    HOLDFAST_PEER_ADDR=0.0.0.0:7000 \
    HOLDFAST_GOSSIP=0.0.0.0:7946
EXPOSE 8080/tcp 8081/tcp 7000/tcp 7946/tcp 7946/udp
VOLUME /data
USER 65532:65532
ENTRYPOINT ["/holdfast"]
