<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dev.stardust</groupId>
    <artifactId>stardust</artifactId>
    <version>0.5.0</version>
  </parent>
  <artifactId>chaos-tests</artifactId>

  <properties>
    <!-- Its tests mostly wait: for processes, leases and guests. -->
    <test.jvms>2</test.jvms>
    <testcontainers.version>2.0.5</testcontainers.version>
  </properties>

  <dependencies>
    <dependency>
      <groupId>dev.stardust</groupId>
      <artifactId>ops</artifactId>
      <version>${project.version}</version>
    </dependency>
    <dependency>
      <groupId>com.networknt</groupId>
      <artifactId>json-schema-validator</artifactId>
      <version>1.5.6</version>
      <scope>test</scope>
    </dependency>
    <!-- Real clients of the Docker API. -->
    <dependency>
      <groupId>org.testcontainers</groupId>
      <artifactId>testcontainers</artifactId>
      <version>${testcontainers.version}</version>
      <scope>test</scope>
      <exclusions>
        <!-- Needed only to compile the library, and newer than the product's copy. -->
        <exclusion>
          <groupId>org.jetbrains</groupId>
          <artifactId>annotations</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
    <dependency>
      <groupId>org.testcontainers</groupId>
      <artifactId>testcontainers-postgresql</artifactId>
      <version>${testcontainers.version}</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.testcontainers</groupId>
      <artifactId>testcontainers-mariadb</artifactId>
      <version>${testcontainers.version}</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.postgresql</groupId>
      <artifactId>postgresql</artifactId>
      <version>42.7.8</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.mariadb.jdbc</groupId>
      <artifactId>mariadb-java-client</artifactId>
      <version>3.5.6</version>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <executions>
          <execution>
            <!-- 'stardust bench docker-api' runs Testcontainers without Maven. -->
            <id>test-libraries</id>
            <phase>package</phase>
            <goals>
              <goal>build-classpath</goal>
            </goals>
            <configuration>
              <excludeGroupIds>dev.stardust</excludeGroupIds>
              <outputFile>${project.build.directory}/test-libraries</outputFile>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-surefire-plugin</artifactId>
        <configuration>
          <systemPropertyVariables>
            <!-- The processes of a test are started as the launcher starts them: the packaged program. -->
            <stardust.home>${project.basedir}/..</stardust.home>
          </systemPropertyVariables>
          <environmentVariables>
            <!-- These nodes live for a minute or two, a dozen on two cores. -->
            <STARDUST_JAVA_OPTIONS>-XX:TieredStopAtLevel=1</STARDUST_JAVA_OPTIONS>
          </environmentVariables>
        </configuration>
        <executions>
          <execution>
            <id>default-test</id>
            <configuration>
              <excludedGroups>alone,linux,linux-portable,${excludedGroups}</excludedGroups>
              <!-- The same on every host, and the long test of the demo starts early. -->
              <runOrder>alphabetical</runOrder>
            </configuration>
          </execution>
          <execution>
            <!-- These run alone: recovery after a kill times out while another cluster or a lab uses the same two cores. -->
            <id>alone</id>
            <goals>
              <goal>test</goal>
            </goals>
            <phase>test</phase>
            <configuration>
              <forkCount>1</forkCount>
              <skip>${alone.tests.none}</skip>
              <groups>alone</groups>
              <reportsDirectory>${project.build.directory}/surefire-reports/alone</reportsDirectory>
            </configuration>
          </execution>
          <execution>
            <!-- One JVM, because its lab machines take a core or two. -->
            <id>linux</id>
            <goals>
              <goal>test</goal>
            </goals>
            <phase>test</phase>
            <configuration>
              <forkCount>1</forkCount>
              <skip>${linux.tests.none}</skip>
              <groups>linux</groups>
              <reportsDirectory>${project.build.directory}/surefire-reports/linux</reportsDirectory>
            </configuration>
          </execution>
          <execution>
            <!-- Linux guests in QEMU's emulation, which takes what cores there are; one JVM, whose classes share two nodes. -->
            <id>linux-portable</id>
            <goals>
              <goal>test</goal>
            </goals>
            <phase>test</phase>
            <configuration>
              <skip>${linux.tests.none}</skip>
              <forkCount>1</forkCount>
              <groups>linux-portable</groups>
              <reportsDirectory>${project.build.directory}/surefire-reports/linux-portable</reportsDirectory>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
