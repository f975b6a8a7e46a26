# ./dev package && docker build -t kahuna:local -f deploy/container/Dockerfile build/package
FROM debian:12-slim

# The user has a fixed number, so that a volume keeps its owner from image to image.
RUN --mount=type=bind,target=/package \
    useradd --uid 10001 --user-group --no-log-init --home-dir /var/lib/kahuna --shell /usr/sbin/nologin kahuna \
    && apt-get update \
    && apt-get install -y --no-install-recommends /package/kahuna_*.deb curl \
    && rm -rf /var/lib/apt/lists/*

USER 10001:10001
# The data lies below the volume's top, where a file system may keep lost+found.
ENV KAHUNA_DATA=/var/lib/kahuna/data
ENV KAHUNA_LISTEN=0.0.0.0:2073
ENV KAHUNA_HTTP=0.0.0.0:8081
ENV KAHUNA_ENDPOINTS=127.0.0.1:2073
VOLUME /var/lib/kahuna
EXPOSE 2073 8081

# The second try is for a node with TLS, whose certificate need not name this address.
# Status 22 of curl means that the node has answered, and is not ready.
HEALTHCHECK --interval=10s --timeout=10s --start-period=60s \
    CMD ["sh", "-c", "for scheme in http https; do curl -fsSk -m 4 --noproxy '*' $scheme://$KAHUNA_HTTP/readyz && exit 0; [ $? != 22 ] || break; done; exit 1"]
ENTRYPOINT ["kahuna"]
CMD ["server"]
