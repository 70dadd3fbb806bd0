<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.github.shoal-llm</groupId>
    <artifactId>shoal-verticles</artifactId>
    <version>0.8.0</version>
  </parent>
  <artifactId>shoal-machine</artifactId>
  <name>Shoal machine</name>
  <description>One machine of a swarm: its start, settings, service and installation</description>
  <!-- The licence, Apache-2.0, is inherited from the parent. -->
  <dependencies>
    <dependency>
      <groupId>io.github.shoal-llm</groupId>
      <artifactId>shoal-api</artifactId>
    </dependency>
  </dependencies>
  <build>
    <resources>
      <!-- A machine hands these to those that install from it. -->
      <resource>
        <directory>../../config/package</directory>
        <targetPath>package</targetPath>
        <includes>
          <include>install.ps1</include>
          <include>install.sh</include>
          <include>launcher.sh</include>
          <include>start.sh</include>
        </includes>
      </resource>
    </resources>
  </build>
</project>
