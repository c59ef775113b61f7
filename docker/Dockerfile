# Millrace broker and command. Build from the root of the repository:
#   docker build -f docker/Dockerfile -t millrace .
FROM maven:3.9-eclipse-temurin-17 AS build
WORKDIR /src
COPY . .
RUN mvn -B -Dquick -pl tools -am package

FROM eclipse-temurin:17-jre
COPY --from=build /src/tools/target/lib /opt/millrace/app
COPY bin/millrace /opt/millrace/bin/millrace
ENV MILLRACE_APP=/opt/millrace/app
RUN useradd --system --create-home millrace \
    && mkdir -p /var/lib/millrace /var/lib/millrace-secret \
    && chown millrace /var/lib/millrace /var/lib/millrace-secret
USER millrace
VOLUME /var/lib/millrace
EXPOSE 19801
ENTRYPOINT ["/opt/millrace/bin/millrace"]
CMD ["broker", "start", "--config", "/etc/millrace/broker.properties"]
