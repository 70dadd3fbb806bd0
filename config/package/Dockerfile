# The build context is the folder that holds an unpacked archive as shoal/; ./shoal package leaves one in target/package.
ARG BASE=debian:13-slim
FROM ${BASE}
# A fixed user id lets Kubernetes check runAsNonRoot, and lets volumes keep their owner across versions.
RUN groupadd --gid 65532 shoal \
 && useradd --uid 65532 --gid shoal --home-dir /var/lib/shoal --no-log-init --shell /usr/sbin/nologin shoal \
 && install -d -o shoal -g shoal /var/lib/shoal \
 && ln -s ../lib/shoal/bin/shoal /usr/bin/shoal
# COPY keeps the files' times. The AOT caches are tied to the jar's, so do not build with an option that resets them.
COPY shoal /usr/lib/shoal
ARG VERSION
LABEL org.opencontainers.image.title="Shoal" \
      org.opencontainers.image.description="Ordinary machines share a language model" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}"
ENV SHOAL_STORE=/var/lib/shoal HOME=/var/lib/shoal LANG=C.UTF-8
USER 65532:65532
WORKDIR /var/lib/shoal
VOLUME /var/lib/shoal
EXPOSE 51820/udp 51830/udp 8080/tcp
ENTRYPOINT ["shoal"]
CMD []
