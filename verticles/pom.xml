<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.github.shoal-llm</groupId>
    <artifactId>shoal</artifactId>
    <version>0.8.0</version>
  </parent>
  <artifactId>shoal-verticles</artifactId>
  <name>Shoal verticles</name>
  <description>Sockets, disk, event bus and command line around the logic</description>
  <!-- The licence, Apache-2.0, is inherited from the parent. -->
  <packaging>pom</packaging>
  <!-- Each module uses only those before it. -->
  <modules>
    <module>peers</module>
    <module>files</module>
    <module>torrents</module>
    <module>serving</module>
    <module>documents</module>
    <module>api</module>
    <module>machine</module>
    <module>app</module>
  </modules>
  <dependencies>
    <dependency>
      <groupId>ch.qos.logback</groupId>
      <artifactId>logback-classic</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>
  <build>
    <!-- The tests of all modules share the log's settings and the bundled model. -->
    <testResources>
      <testResource>
        <directory>src/test/resources</directory>
      </testResource>
      <testResource>
        <directory>../src/test/resources</directory>
      </testResource>
      <testResource>
        <directory>../src/main/resources</directory>
      </testResource>
    </testResources>
    <pluginManagement>
      <plugins>
        <!-- A module lends its test fixtures to the modules above it. -->
        <plugin>
          <artifactId>maven-jar-plugin</artifactId>
          <configuration>
            <skip>false</skip>
          </configuration>
          <executions>
            <execution>
              <id>test-fixtures</id>
              <goals>
                <goal>test-jar</goal>
              </goals>
              <configuration>
                <includes>
                  <include>shoal/**</include>
                </includes>
              </configuration>
            </execution>
          </executions>
        </plugin>
      </plugins>
    </pluginManagement>
  </build>
</project>
