# The container image of holdfast: one static program and a directory for its data,
# nothing else. From the top of the repository:
#
#   docker build -f deploy/Dockerfile -t holdfast:devel --build-arg VERSION=$(git describe --tags --always --dirty) .
#
# --build-arg PROGRAM=holdfast-chaos makes the image of the program that breaks nodes.
#
# `make image` makes the same image without a container engine. With the same
# source, Go version and arguments the program is the same to the byte; with
# --build-arg SOURCE_DATE_EPOCH=0 and BuildKit's --output type=docker,rewrite-timestamp=true
# so is the whole image.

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

# A container has a network of its own: nobody reaches these before whoever runs it
# opens them. Operations need the admin token on such an address, and the internal
# ones are listened to only with a key for them.
ENV HOLDFAST_DATA=/data \
    HOLDFAST_HTTP=0.0.0.0:8080 \
    HOLDFAST_ADMIN=0.0.0.0:8081 \
    HOLDFAST_PEER_ADDR=0.0.0.0:7000 \
    HOLDFAST_GOSSIP=0.0.0.0:7946
EXPOSE 8080/tcp 8081/tcp 7000/tcp 7946/tcp 7946/udp
VOLUME /data
USER 65532:65532
ENTRYPOINT ["/holdfast"]
