<?xml version="1.0" encoding="UTF-8"?>
<!-- An application as users have it. The script check replaces the words in capitals. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>org.springframework.boot</groupId>
    <artifactId>spring-boot-starter-parent</artifactId>
    <version>BOOT</version>
    <relativePath/>
  </parent>
  <groupId>shop</groupId>
  <artifactId>shop</artifactId>

  <dependencies>
    <dependency>
      <groupId>KAFKA_GROUP</groupId>
      <artifactId>KAFKA</artifactId>
    </dependency>
    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-starter-test</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>weir</groupId>
      <artifactId>ARTIFACT</artifactId>
      <version>0.1.0-dev</version>
      <scope>test</scope>
    </dependency>
  </dependencies>
</project>
