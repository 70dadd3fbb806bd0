<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <!-- The profile "relocation" of the root pom fills this in and installs it. -->
  <groupId>shoal</groupId>
  <artifactId>${project.artifactId}</artifactId>
  <version>${project.version}</version>
  <packaging>pom</packaging>
  <distributionManagement>
    <relocation>
      <groupId>${project.groupId}</groupId>
    </relocation>
  </distributionManagement>
</project>
