# `make image` compiles the program into bin/image, which is the context of this build. The image has
# the same layout as Holdfast's own, so the Helm chart and Compose file work with it. The program
# embeds the public CA roots.
FROM scratch
COPY --chown=65532:65532 data /data
COPY holdfast /holdfast
# Because it listens on all interfaces, the node also needs --auth; the Helm chart passes that flag.
ENV HOLDFAST_DATA=/data HOLDFAST_HTTP=0.0.0.0:8080 HOLDFAST_ADMIN=0.0.0.0:8081 HOLDFAST_PEER_ADDR=0.0.0.0:7000 HOLDFAST_GOSSIP=0.0.0.0:7946
EXPOSE 8080/tcp 8081/tcp 7000/tcp 7946/tcp 7946/udp
VOLUME /data
USER 65532:65532
ENTRYPOINT ["/holdfast"]
