# ./dev package && docker build -t kahuna:0.5.0 -f deploy/container/Dockerfile build/package
# The image takes the archive of its own architecture (docs/guides/install.md).
FROM debian:13-slim

# The user has a fixed number, so that a volume keeps its owner from image to image.
# A new volume gets the owner of /var/lib/kahuna. Group 0 may write too, for platforms that choose the user, as OpenShift does.
RUN --mount=type=bind,target=/package \
    useradd --uid 10001 --user-group --no-log-init --home-dir /var/lib/kahuna --shell /usr/sbin/nologin kahuna \
    && install -d -o kahuna -g root -m 775 /var/lib/kahuna \
    && tar -xzf /package/kahuna-0.5.0-linux-"$(uname -m)".tar.gz -C /usr --strip-components=1 --no-overwrite-dir \
    && apt-get update \
    && apt-get install -y --no-install-recommends curl ca-certificates openssl \
    && rm -rf /var/lib/apt/lists/*

USER 10001:10001
WORKDIR /var/lib/kahuna
# The data lies below the volume's top, where a file system may keep lost+found.
ENV KAHUNA_DATA=/var/lib/kahuna/data
# An import keeps its temporary files there, since the rest of a container may be read-only.
ENV TMPDIR=/var/lib/kahuna
# These take IPv4 too.
ENV KAHUNA_LISTEN=[::]:2073
ENV KAHUNA_HTTP=[::]:8081
ENV KAHUNA_LOCAL_HOST=0.0.0.0
ENV KAHUNA_ENDPOINTS=127.0.0.1:2073
VOLUME /var/lib/kahuna
EXPOSE 2073 8081

# A port with TLS answers plain HTTP with 400, so only 200 and 503 are verdicts. Its certificate need not name this address.
# KAHUNA_TLS_CERT puts https first, which keeps the plain attempt out of the audit log.
HEALTHCHECK --interval=10s --timeout=10s --start-period=60s \
    CMD ["sh", "-c", "at=$KAHUNA_HTTP; case $at in '[::]:'*) at=127.0.0.1:${at##*:} ;; esac; for scheme in ${KAHUNA_TLS_CERT:+https} http https; do answer=$(curl -sSkg -m 3 --noproxy '*' -w ' %{http_code}' $scheme://$at/readyz); case $answer in *' 200') exit 0 ;; *' 503') break ;; esac; done; echo \"$answer\"; exit 1"]
# Flags without a verb are those of the server.
ENTRYPOINT ["sh", "-c", "case $1 in -h | --help | --version) ;; -*) set -- server \"$@\" ;; esac; exec kahuna \"$@\"", "kahuna"]
CMD ["server"]
