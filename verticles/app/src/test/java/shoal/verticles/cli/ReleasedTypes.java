package shoal.verticles.cli;

import java.io.File;
import java.io.IOException;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Executable;
import java.lang.reflect.Field;
import java.lang.reflect.Member;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.internal.Internal;

/** Reads what a module's compiled classes offer to other programs: all that is public or protected, and not internal (ADR 69). */
final class ReleasedTypes {
    private static final Pattern INTERNAL = Pattern.compile("shoal\\.(codec|bridge)\\.internal\\.");

    private ReleasedTypes() {}

    static List<Class<?>> of(Path module) throws IOException {
        Path classes = module.resolve("target/classes");
        try (Stream<Path> files = Files.walk(classes.resolve("shoal"))) {
            return files.map(file -> classes.relativize(file).toString().replace(File.separatorChar, '.'))
                    .filter(name -> name.endsWith(".class"))
                    .<Class<?>>map(
                            name -> Class.forName(ReleasedTypes.class.getModule(), name.replaceFirst("\\.class$", "")))
                    .filter(ReleasedTypes::isOffered)
                    .toList();
        }
    }

    /** The type's name, and then one word for its components, for each case and for each member. */
    static String describe(Class<?> type) {
        Stream<String> components = Stream.ofNullable(type.getRecordComponents())
                .map(all -> "record" + listed(Stream.of(all).map(each -> each.getName())));
        Stream<String> cases = type.isEnum()
                ? Stream.empty()
                : Stream.ofNullable(type.getPermittedSubclasses())
                        .flatMap(Stream::of)
                        .map(each -> "case:" + (isOffered(each) ? each.getSimpleName() : "unreleased"));
        Stream<String> members =
                members(type).filter(each -> !isImplied(type, each)).map(ReleasedTypes::word);
        return Stream.of(
                        Stream.of(type.getName()),
                        components,
                        cases.distinct().sorted(),
                        members.distinct().sorted())
                .flatMap(words -> words)
                .collect(Collectors.joining(" "));
    }

    /** The type's offered signatures that name an internal type. */
    static Stream<String> leaks(Class<?> type) {
        Stream<String> parents = Stream.concat(
                        Stream.ofNullable(type.getGenericSuperclass()), Stream.of(type.getGenericInterfaces()))
                .map(Type::getTypeName);
        Stream<String> members = members(type)
                .map(each ->
                        each instanceof Executable code ? code.toGenericString() : ((Field) each).toGenericString());
        return Stream.concat(Stream.of(type.toGenericString() + " extends " + listed(parents)), members)
                .filter(INTERNAL.asPredicate());
    }

    private static boolean isOffered(Class<?> type) {
        return isVisible(type.getModifiers())
                && !INTERNAL.matcher(type.getName()).lookingAt()
                && (type.getEnclosingClass() == null || isOffered(type.getEnclosingClass()));
    }

    private static boolean isVisible(int modifiers) {
        return Modifier.isPublic(modifiers) || Modifier.isProtected(modifiers);
    }

    /** A type also offers what it inherits from a package-private one. */
    private static Stream<Member> members(Class<?> type) {
        Stream<Member> others = Stream.concat(Stream.of(type), ancestors(type).filter(each -> !isOffered(each)))
                .flatMap(each ->
                        Stream.concat(Stream.of(each.getDeclaredFields()), Stream.of(each.getDeclaredMethods())));
        return Stream.concat(Stream.of(type.getDeclaredConstructors()), others)
                .filter(each -> isVisible(each.getModifiers()) && !each.isSynthetic() && !isInternal(each));
    }

    /** The mark does not excuse a constant that a switch must cover, or a method that others' classes must implement. */
    private static boolean isInternal(Member member) {
        boolean bindsOthers = member instanceof Field field
                ? field.isEnumConstant()
                : Modifier.isAbstract(member.getModifiers())
                        && !member.getDeclaringClass().isSealed();
        return ((AnnotatedElement) member).isAnnotationPresent(Internal.class) && !bindsOthers;
    }

    /** An overriding method adds nothing to what its ancestor offers. */
    private static boolean isImplied(Class<?> type, Member member) {
        return member instanceof Method method
                && ancestors(type)
                        .filter(ReleasedTypes::isOffered)
                        .flatMap(each -> Stream.of(each.getDeclaredMethods()))
                        .anyMatch(each -> isVisible(each.getModifiers())
                                && !Modifier.isStatic(each.getModifiers())
                                && !isInternal(each)
                                && each.getName().equals(method.getName())
                                && Arrays.equals(each.getParameterTypes(), method.getParameterTypes()));
    }

    private static Stream<Class<?>> ancestors(Class<?> type) {
        return Stream.<Class<?>>concat(Stream.ofNullable(type.getSuperclass()), Stream.of(type.getInterfaces()))
                .flatMap(parent -> Stream.concat(Stream.of(parent), ancestors(parent)));
    }

    private static String word(Member member) {
        return member instanceof Executable code
                ? (code instanceof Method ? code.getName() : "new")
                        + listed(Stream.of(code.getParameterTypes()).map(Class::getSimpleName))
                : member.getName();
    }

    private static String listed(Stream<String> names) {
        return names.collect(Collectors.joining(",", "(", ")"));
    }
}
