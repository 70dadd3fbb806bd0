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
  <artifactId>shoal-api</artifactId>
  <name>Shoal api</name>
  <description>The HTTP APIs and the page</description>
  <!-- The licence, Apache-2.0, is inherited from the parent. -->
  <dependencies>
    <dependency>
      <groupId>io.github.shoal-llm</groupId>
      <artifactId>shoal-serving</artifactId>
    </dependency>
    <dependency>
      <groupId>io.github.shoal-llm</groupId>
      <artifactId>shoal-documents</artifactId>
    </dependency>
    <dependency>
      <groupId>io.vertx</groupId>
      <artifactId>vertx-core</artifactId>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-api</artifactId>
    </dependency>
    <dependency>
      <groupId>tools.jackson.core</groupId>
      <artifactId>jackson-databind</artifactId>
    </dependency>
    <dependency>
      <groupId>io.vertx</groupId>
      <artifactId>vertx-web</artifactId>
    </dependency>
    <dependency>
      <groupId>io.micrometer</groupId>
      <artifactId>micrometer-core</artifactId>
    </dependency>
    <dependency>
      <groupId>io.micrometer</groupId>
      <artifactId>micrometer-registry-prometheus</artifactId>
    </dependency>
    <dependency>
      <groupId>io.nayuki</groupId>
      <artifactId>qrcodegen</artifactId>
    </dependency>
  </dependencies>
  <build>
    <resources>
      <resource>
        <directory>src/main/resources</directory>
      </resource>
      <!-- The page imports the module shoal-peer. -->
      <resource>
        <directory>../browser/peer</directory>
        <targetPath>page/peer</targetPath>
        <includes>
          <include>*.js</include>
        </includes>
      </resource>
      <resource>
        <directory>${project.build.directory}/webjars/META-INF/resources/webjars/marked/${marked.version}</directory>
        <targetPath>page/lib/marked</targetPath>
      </resource>
      <resource>
        <directory>${project.build.directory}/webjars/META-INF/resources/_static/dompurify/${dompurify.version}</directory>
        <targetPath>page/lib/dompurify</targetPath>
      </resource>
      <resource>
        <directory>${project.build.directory}/webjars/META-INF/resources/webjars/katex/${katex.version}</directory>
        <targetPath>page/lib/katex</targetPath>
      </resource>
      <resource>
        <directory>${project.build.directory}/webjars/META-INF/resources/webjars/highlightjs/${highlightjs.version}</directory>
        <targetPath>page/lib/highlightjs</targetPath>
      </resource>
    </resources>
    <plugins>
      <!-- Takes what the page loads, and the licences. The WebJar of highlight.js lacks its licence, which lies in our resources. -->
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <executions>
          <execution>
            <id>page-libraries</id>
            <goals>
              <goal>unpack</goal>
            </goals>
            <phase>generate-resources</phase>
            <configuration>
              <artifactItems>
                <artifactItem>
                  <groupId>org.webjars.npm</groupId>
                  <artifactId>marked</artifactId>
                  <version>${marked.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>org.mvnpm</groupId>
                  <artifactId>dompurify</artifactId>
                  <version>${dompurify.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>org.webjars.npm</groupId>
                  <artifactId>katex</artifactId>
                  <version>${katex.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>org.webjars</groupId>
                  <artifactId>highlightjs</artifactId>
                  <version>${highlightjs.version}</version>
                </artifactItem>
              </artifactItems>
              <includes>META-INF/resources/*/*/*/LICENSE,**/marked.umd.js,**/purify.min.js,**/katex.min.*,**/dist/fonts/*.woff2,**/highlight.min.js</includes>
              <outputDirectory>${project.build.directory}/webjars</outputDirectory>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <!-- wllama has no WebJar. Without npm the jar lacks it, and the page cannot keep a model. -->
      <plugin>
        <artifactId>maven-antrun-plugin</artifactId>
        <executions>
          <execution>
            <id>wllama</id>
            <goals>
              <goal>run</goal>
            </goals>
            <phase>process-resources</phase>
            <configuration>
              <target>
                <exec executable="sh" failonerror="false" failifexecutionfails="false">
                  <arg value="${project.basedir}/src/main/npm/wllama.sh"/>
                  <arg value="${wllama.version}"/>
                  <arg value="${project.build.outputDirectory}/page/lib/wllama"/>
                  <arg value="${project.build.directory}/npm"/>
                </exec>
              </target>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
