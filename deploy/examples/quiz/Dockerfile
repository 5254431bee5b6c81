# One static program and a directory for its data. It is called /holdfast, so that
# Holdfast's Helm chart and compose file work with this image as with Holdfast's own.
#
#   docker build -t quiz:1 .
#
# Inside Holdfast's repository, where go.mod leads to the folders around this one:
#
#   docker build -t quiz:1 -f Dockerfile --build-arg DIR=deploy/examples/quiz ../../..
FROM golang:1.26.10 AS build
ARG DIR=.
COPY . /src
WORKDIR /src/$DIR
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w" -o /out/holdfast . && mkdir /out/data

FROM scratch
COPY --from=build --chown=65532:65532 /out/data /data
COPY --from=build /out/holdfast /holdfast
ENV HOLDFAST_DATA=/data HOLDFAST_HTTP=0.0.0.0:8080 HOLDFAST_ADMIN=0.0.0.0:8081 HOLDFAST_PEER_ADDR=0.0.0.0:7000 HOLDFAST_GOSSIP=0.0.0.0:7946
EXPOSE 8080/tcp 8081/tcp 7000/tcp 7946/tcp 7946/udp
VOLUME /data
USER 65532:65532
ENTRYPOINT ["/holdfast"]
