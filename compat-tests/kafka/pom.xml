<?xml version="1.0" encoding="UTF-8"?>
<!-- The jars of Apache Kafka: the broker to compare with, and its tools. kafka.sh downloads them; Maven
     builds nothing here. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>weir.compat</groupId>
  <artifactId>kafka-jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka_2.13</artifactId>
      <version>${kafka.version}</version>
    </dependency>
    <!-- Without a logging binding, Kafka drops its log messages, and a failed start prints nothing. -->
    <dependency>
      <groupId>org.apache.logging.log4j</groupId>
      <artifactId>log4j-slf4j-impl</artifactId>
      <version>2.26.1</version>
    </dependency>
  </dependencies>

  <profiles>
    <!-- The command line tools. They are not published for every version of Kafka, so -Dwithout.tools
         omits them. -->
    <profile>
      <id>tools</id>
      <activation>
        <property><name>!without.tools</name></property>
      </activation>
      <dependencies>
        <dependency>
          <groupId>org.apache.kafka</groupId>
          <artifactId>kafka-tools</artifactId>
          <version>${kafka.version}</version>
        </dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
