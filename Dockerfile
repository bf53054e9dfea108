# The image of "make dist" for those who prefer docker build.
FROM golang:1.27 AS build
WORKDIR /src
COPY . .
RUN make install DESTDIR=/image PREFIX=/usr \
 && mkdir -p /image/etc /image/opt/kafka /data && mkdir -m 1777 /image/tmp \
 && ln -s /usr/lib/barnabas/bin /image/opt/kafka/bin \
 && install -D -m 644 -t /image/usr/share/doc/barnabas LICENSE NOTICE \
 && go -C packaging/build run . -licenses -out /image/usr/share/doc/barnabas \
 && echo 'barnabas:x:1000:0::/var/lib/kafka/data:/sbin/nologin' >/image/etc/passwd \
 && install -D -m 644 /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/ca-certificates.crt \
 && install -d -m 775 /data/data

FROM scratch
COPY --from=build /image /
COPY --from=build --chown=1000:0 /data /var/lib/kafka
ENV PATH=/usr/bin:/usr/lib/barnabas/bin
USER 1000:0
WORKDIR /var/lib/kafka/data
VOLUME /var/lib/kafka/data
EXPOSE 9092
HEALTHCHECK --interval=5s --timeout=10s --start-period=5m CMD ["barnabas", "health", "--from-env"]
CMD ["barnabas", "start", "--from-env"]
