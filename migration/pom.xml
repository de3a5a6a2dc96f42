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
    <!-- Emulated guests can be late beside the second lane. The summary names each test that needed its retry. -->
    <surefire.rerunFailingTestsCount>1</surefire.rerunFailingTestsCount>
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
    <plugins>
      <plugin>
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>exec-maven-plugin</artifactId>
        <version>3.5.0</version>
        <executions>
          <execution>
            <id>pages</id>
            <phase>process-resources</phase>
            <goals>
              <goal>exec</goal>
            </goals>
            <configuration>
              <executable>${project.basedir}/src/pages/build.sh</executable>
              <arguments>
                <argument>${project.build.outputDirectory}/dev/stardust/migration/page/libpages.so</argument>
              </arguments>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
