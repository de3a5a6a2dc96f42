<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dev.stardust</groupId>
    <artifactId>stardust</artifactId>
    <version>0.1.0-SNAPSHOT</version>
  </parent>
  <artifactId>migration</artifactId>

  <properties>
    <test.jvms>2</test.jvms>
    <vmm.tests.none>false</vmm.tests.none>
  </properties>

  <dependencies>
    <dependency>
      <groupId>dev.stardust</groupId>
      <artifactId>vm-actor</artifactId>
      <version>${project.version}</version>
    </dependency>
    <dependency>
      <groupId>org.hdrhistogram</groupId>
      <artifactId>HdrHistogram</artifactId>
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

  <build>
    <testResources>
      <testResource>
        <directory>src/test/resources</directory>
      </testResource>
      <!-- The guest for machines of QEMU. -->
      <testResource>
        <directory>../vm-actor/src/test/resources</directory>
        <includes>
          <include>guests/count.S</include>
        </includes>
      </testResource>
    </testResources>
  </build>
</project>
