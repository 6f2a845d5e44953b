# The AuthRAI image, for nodes and the gateway. It has no shell and no package manager. See docs/production.md.
#
#   docker build -t authrai .                               compiles this checkout
#   docker build -t authrai --build-context binary=DIR .    packages DIR/authrai instead, as scripts/release does

FROM docker.io/library/node:26.15.1-trixie AS dashboard
WORKDIR /src
COPY dashboard dashboard
COPY docs/reference docs/reference
COPY scripts/dashboard scripts/dashboard
RUN scripts/dashboard

# Debian 12, because the tests also run this binary outside the image, on that release.
FROM docker.io/library/rust:1.100.1-bookworm AS build
WORKDIR /src
COPY .cargo .cargo
COPY Cargo.toml Cargo.lock ./
COPY cluster cluster
COPY crates crates
COPY sdk/rust sdk/rust
COPY examples/rust-service examples/rust-service
COPY src src
COPY tests tests
COPY benches benches
COPY docs/reference docs/reference
COPY --from=dashboard /src/dashboard/dist dashboard/dist
ENV RUSTFLAGS="--remap-path-prefix=/src=/authrai --remap-path-prefix=/usr/local/cargo=/cargo"
RUN cargo build --locked --profile dist --bin authrai

FROM scratch AS binary
COPY --from=build /src/target/dist/authrai /authrai

FROM docker.io/library/python:3.15.3-slim-trixie AS certificates
COPY deploy/image/requirements.txt .
RUN pip install --quiet --no-compile --require-hashes --target /packages --requirement requirements.txt

# Puts the C runtime and the public CA certificates into /image. Vulnerability scanners read status.d and os-release.
# This stage is not pinned, so that every build has Debian's latest security fixes.
FROM docker.io/library/debian:trixie-slim AS runtime
WORKDIR /tmp
RUN apt-get update -qq && apt-get download -qq libc6 libgcc-s1 gcc-14-base
WORKDIR /image
COPY --from=certificates /packages /tmp/packages
RUN set -e; \
    mkdir -p etc/ssl/certs var/lib/dpkg/status.d; \
    for package in /tmp/*.deb; do \
      dpkg-deb --extract "$package" .; \
      dpkg-deb --field "$package" >"var/lib/dpkg/status.d/$(dpkg-deb --field "$package" Package)"; \
    done; \
    ln -s usr/lib* .; \
    rm -r usr/lib/*/gconv usr/share/lintian; \
    find usr/share/doc -type f ! -name copyright -delete; \
    cp /tmp/packages/certifi/cacert.pem etc/ssl/certs/ca-certificates.crt; \
    cp -r /tmp/packages/certifi-*.dist-info usr/share/doc; \
    find . -type d -empty -delete; \
    cp /etc/os-release /etc/debian_version etc; \
    printf 'root:x:0:0::/:/sbin/nologin\nauthrai:x:10001:10001::/var/lib/authrai:/sbin/nologin\n' >etc/passwd; \
    printf 'root:x:0:\nauthrai:x:10001:\n' >etc/group; \
    echo 'hosts: files dns' >etc/nsswitch.conf; \
    install -d -m 1777 tmp; \
    install -d -m 700 -o 10001 -g 10001 var/lib/authrai; \
    install -d -m 711 -o 10001 -g 10001 etc/authrai

FROM scratch
LABEL org.opencontainers.image.title=authrai org.opencontainers.image.licenses=Apache-2.0
COPY --from=runtime /image /
COPY LICENSE /usr/share/doc/authrai/copyright
COPY --from=binary /authrai /usr/local/bin/authrai
# Numeric, so that Kubernetes can check runAsNonRoot.
USER 10001:10001
VOLUME /var/lib/authrai
ENV PATH=/usr/local/bin \
    AUTHRAI__LISTEN=0.0.0.0:8080 \
    AUTHRAI_METRICS__LISTEN=127.0.0.1:9464 \
    AUTHRAI_LOG__FORMAT=json
EXPOSE 8080
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ["authrai", "health", "--verify"]
ENTRYPOINT ["authrai"]
CMD ["serve"]
