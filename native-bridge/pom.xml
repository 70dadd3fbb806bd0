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
  <artifactId>shoal-native-bridge</artifactId>
  <name>Shoal native bridge</name>
  <description>Kernels for CPUs and GPUs, and the Panama bridge to them</description>
  <!-- The licence, Apache-2.0, is inherited from the parent. -->
  <properties>
    <shoal.test.forks>2</shoal.test.forks>
  </properties>
  <dependencies>
    <dependency>
      <groupId>io.github.shoal-llm</groupId>
      <artifactId>shoal-codec</artifactId>
    </dependency>
    <dependency>
      <groupId>tools.jackson.core</groupId>
      <artifactId>jackson-databind</artifactId>
    </dependency>
  </dependencies>
  <build>
    <resources>
      <resource>
        <directory>src/main/resources</directory>
      </resource>
      <!-- Drivers of devices compile these where they run. -->
      <resource>
        <directory>src/main/kernels</directory>
        <targetPath>kernels</targetPath>
        <excludes>
          <exclude>build.sh</exclude>
        </excludes>
      </resource>
    </resources>
    <plugins>
      <!-- The native library, where there is a C compiler; src/main/c/build.sh says what it is made of. -->
      <plugin>
        <artifactId>maven-antrun-plugin</artifactId>
        <executions>
          <execution>
            <id>native-library</id>
            <goals>
              <goal>run</goal>
            </goals>
            <phase>process-resources</phase>
            <configuration>
              <target>
                <exec executable="sh" failonerror="false" failifexecutionfails="false" osfamily="unix">
                  <arg value="${project.basedir}/src/main/c/build.sh"/>
                  <arg value="${project.build.outputDirectory}/native"/>
                  <arg value="${project.build.directory}/c"/>
                </exec>
                <exec executable="sh" failonerror="false" failifexecutionfails="false" osfamily="unix">
                  <arg value="${project.basedir}/src/main/kernels/build.sh"/>
                  <arg value="${project.build.outputDirectory}/kernels/ptx"/>
                  <arg value="${project.build.directory}/kernels"/>
                </exec>
              </target>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <configuration>
          <compilerArgs combine.children="append">
            <arg>--add-modules=jdk.incubator.vector</arg>
          </compilerArgs>
        </configuration>
      </plugin>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <archive>
            <manifestEntries>
              <Automatic-Module-Name>shoal.bridge</Automatic-Module-Name>
            </manifestEntries>
          </archive>
        </configuration>
        <executions>
          <!-- The engine's tests use the same devices and stand-ins. -->
          <execution>
            <id>test-fixtures</id>
            <goals>
              <goal>test-jar</goal>
            </goals>
            <configuration>
              <skip>false</skip>
              <includes>
                <include>shoal/**</include>
                <include>cuda/**</include>
              </includes>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
  <profiles>
    <profile>
      <id>release</id>
      <build>
        <plugins>
          <plugin>
            <artifactId>maven-javadoc-plugin</artifactId>
            <configuration>
              <additionalOptions combine.children="append">
                <option>--add-modules=jdk.incubator.vector</option>
              </additionalOptions>
            </configuration>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
