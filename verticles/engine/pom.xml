<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.github.shoal-llm</groupId>
    <artifactId>shoal</artifactId>
    <version>0.8.0</version>
    <relativePath>../../pom.xml</relativePath>
  </parent>
  <artifactId>shoal-engine</artifactId>
  <name>Shoal engine</name>
  <description>Models that run: architectures, sampling, vision and the converter</description>
  <!-- The licence, Apache-2.0, is inherited from the parent. -->
  <properties>
    <shoal.test.forks>2</shoal.test.forks>
  </properties>
  <dependencies>
    <dependency>
      <groupId>io.github.shoal-llm</groupId>
      <artifactId>shoal-core</artifactId>
    </dependency>
    <dependency>
      <groupId>io.github.shoal-llm</groupId>
      <artifactId>shoal-native-bridge</artifactId>
    </dependency>
    <dependency>
      <groupId>tools.jackson.core</groupId>
      <artifactId>jackson-databind</artifactId>
    </dependency>
    <dependency>
      <groupId>io.github.shoal-llm</groupId>
      <artifactId>shoal-codec</artifactId>
      <type>test-jar</type>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>io.github.shoal-llm</groupId>
      <artifactId>shoal-native-bridge</artifactId>
      <type>test-jar</type>
      <scope>test</scope>
    </dependency>
    <!-- For codec's test fixtures, whose own libraries do not come with them. -->
    <dependency>
      <groupId>com.networknt</groupId>
      <artifactId>json-schema-validator</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <archive>
            <manifestEntries>
              <Automatic-Module-Name>shoal.engine</Automatic-Module-Name>
            </manifestEntries>
          </archive>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
