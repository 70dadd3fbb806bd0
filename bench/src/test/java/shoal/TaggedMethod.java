package shoal;

import java.io.IOException;
import java.lang.classfile.Annotation;
import java.lang.classfile.AnnotationValue;
import java.lang.classfile.AttributedElement;
import java.lang.classfile.Attributes;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassModel;
import java.lang.classfile.MethodModel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A test of any module, with its own tags and those of its class. It is read from the class file, since no class path has all modules' tests. */
record TaggedMethod(String type, String method, Set<String> tags) {
    private static final Set<String> TESTS = Set.of("Test", "ParameterizedTest", "RepeatedTest", "TestFactory");

    static List<TaggedMethod> all(Path repository) throws IOException {
        var all = new ArrayList<TaggedMethod>();
        try (Stream<Path> modules =
                Stream.concat(Files.list(repository), Files.list(repository.resolve("verticles")))) {
            for (Path folder : modules.map(module -> module.resolve("target/test-classes"))
                    .filter(Files::isDirectory)
                    .toList()) {
                try (Stream<Path> files = Files.walk(folder)) {
                    for (Path file : files.filter(each -> each.toString().matches(".*(Test|IT)\\.class"))
                            .toList()) {
                        ClassModel type = ClassFile.of().parse(file);
                        type.methods().stream()
                                .filter(method -> annotations(method)
                                        .map(TaggedMethod::name)
                                        .anyMatch(TESTS::contains))
                                .forEach(method -> all.add(of(type, method)));
                    }
                }
            }
        }
        return all;
    }

    private static TaggedMethod of(ClassModel type, MethodModel method) {
        return new TaggedMethod(
                type.thisClass().asSymbol().displayName(),
                method.methodName().stringValue(),
                Stream.concat(annotations(type), annotations(method))
                        .filter(annotation -> name(annotation).matches("Tags?"))
                        .flatMap(annotation -> texts(AnnotationValue.ofAnnotation(annotation)))
                        .collect(Collectors.toSet()));
    }

    private static Stream<Annotation> annotations(AttributedElement element) {
        return element.findAttribute(Attributes.runtimeVisibleAnnotations()).stream()
                .flatMap(found -> found.annotations().stream());
    }

    private static String name(Annotation annotation) {
        return annotation.classSymbol().displayName();
    }

    private static Stream<String> texts(AnnotationValue value) {
        return switch (value) {
            case AnnotationValue.OfString text -> Stream.of(text.stringValue());
            case AnnotationValue.OfArray array -> array.values().stream().flatMap(TaggedMethod::texts);
            case AnnotationValue.OfAnnotation inner ->
                texts(inner.annotation().elements().getFirst().value());
            default -> Stream.empty();
        };
    }

    /** @param name a class, or {@code Class#method} */
    boolean isNamedBy(String name) {
        return name.equals(type) || name.equals(type + "#" + method);
    }
}
