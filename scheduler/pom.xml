<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dev.stardust</groupId>
    <artifactId>stardust</artifactId>
    <version>0.5.0</version>
  </parent>
  <artifactId>scheduler</artifactId>

  <dependencies>
    <dependency>
      <groupId>dev.stardust</groupId>
      <artifactId>migration</artifactId>
      <version>${project.version}</version>
    </dependency>
    <dependency>
      <groupId>dev.stardust</groupId>
      <artifactId>vm-actor</artifactId>
      <version>${project.version}</version>
    </dependency>
    <dependency>
      <groupId>org.apache.pekko</groupId>
      <artifactId>pekko-actor-testkit-typed_${scala.bin}</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>ch.qos.logback</groupId>
      <artifactId>logback-classic</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>
</project>
