# The broker and the millrace command. The build context is the root of the repository.
FROM maven:3.9-eclipse-temurin-17 AS build
WORKDIR /src
COPY . .
RUN mvn -B -Dquick -pl tools/release -am package

FROM eclipse-temurin:17-jre
COPY --from=build /src/tools/release/target/lib /opt/millrace/lib
COPY bin/millrace bin/class-archive.sh docker/start-broker docker/check-health /opt/millrace/bin/
COPY docker/broker.properties /etc/millrace/
COPY docs/third-party /opt/millrace/third-party
ENV PATH=/opt/millrace/bin:$PATH MILLRACE_BOOTSTRAP=127.0.0.1:19800
RUN MILLRACE_CDS=wait millrace --version
WORKDIR /var/lib/millrace
# Kubernetes can verify only a numeric user.
RUN useradd --uid 10001 --create-home millrace && mkdir -m 700 data && chown -R millrace .
USER 10001
VOLUME /var/lib/millrace/data
EXPOSE 19801 19901 20001
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s CMD check-health 127.0.0.1 19901
CMD ["start-broker", "/etc/millrace/broker.properties"]
