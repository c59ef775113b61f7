# The broker and the millrace command. The build context is the root of the repository.
FROM maven:3.9-eclipse-temurin-17 AS build
WORKDIR /src
COPY . .
RUN mvn -B -Dquick -pl tools/release -am package

FROM eclipse-temurin:17-jre
COPY --from=build /src/tools/release/target/lib /opt/millrace/lib
COPY bin/millrace bin/class-archive.sh docker/start-broker docker/check-health /opt/millrace/bin/
COPY docker/broker.properties /etc/millrace/
ENV PATH=/opt/millrace/bin:$PATH
RUN MILLRACE_CDS=wait millrace --version
WORKDIR /var/lib/millrace
RUN useradd --system --create-home millrace && mkdir -m 700 data shared && chown -R millrace .
USER millrace
CMD ["start-broker", "/etc/millrace/broker.properties"]
