<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <groupId>org.example</groupId>
  <artifactId>ask</artifactId>
  <version>1</version>

  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <!-- mvn -q compile exec:exec -Dmodel=FILE_OR_URL -Dquestion=TEXT. The default is the model that comes with Shoal. -->
    <model>../../../verticles/src/main/resources/models/stories-q8_0.gguf</model>
    <question>Tell me a story.</question>
  </properties>

  <dependencies>
    <dependency>
      <groupId>io.github.shoal-llm</groupId>
      <artifactId>shoal-library</artifactId>
      <version>0.8.0</version>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>exec-maven-plugin</artifactId>
        <version>3.8.0</version>
        <configuration>
          <executable>${java.home}/bin/java</executable>
          <arguments>
            <!-- This is optional. Without it, the JVM warns once that a library calls native code. -->
            <argument>--enable-native-access=ALL-UNNAMED</argument>
            <argument>-classpath</argument>
            <classpath/>
            <argument>Ask</argument>
            <argument>${model}</argument>
            <argument>${question}</argument>
          </arguments>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
