package shoal.verticles.cli;

import com.sun.source.tree.ClassTree;
import com.sun.source.tree.CompilationUnitTree;
import com.sun.source.tree.MethodTree;
import com.sun.source.tree.ModifiersTree;
import com.sun.source.tree.Tree;
import com.sun.source.tree.VariableTree;
import com.sun.source.util.JavacTask;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.lang.model.element.Modifier;
import javax.tools.JavaCompiler;
import javax.tools.ToolProvider;

/**
 * Lists what a module offers to other programs, with one line for each public or protected type, parent and member. It parses the sources,
 * since the adapters and their frameworks are not on this module's class path.
 */
final class PublicDeclarations {
    /** The modifiers whose change can break a caller or a subclass. */
    private static final Set<Modifier> BINDING = Set.of(
            Modifier.PROTECTED, Modifier.STATIC, Modifier.FINAL, Modifier.ABSTRACT, Modifier.SEALED, Modifier.DEFAULT);

    private final List<String> lines = new ArrayList<>();

    private PublicDeclarations() {}

    static List<String> in(Path sources) throws IOException {
        JavaCompiler compiler = ToolProvider.getSystemJavaCompiler();
        var found = new PublicDeclarations();
        try (Stream<Path> all = Files.walk(sources);
                var files = compiler.getStandardFileManager(null, Locale.ROOT, StandardCharsets.UTF_8)) {
            var java = files.getJavaFileObjectsFromPaths(
                    all.filter(file -> file.toString().endsWith(".java")).toList());
            var task = (JavacTask) compiler.getTask(null, files, null, null, null, java);
            for (CompilationUnitTree unit : task.parse()) {
                for (Tree declared : unit.getTypeDecls()) {
                    if (declared instanceof ClassTree type && isOffered(type.getModifiers(), false)) {
                        found.addType(unit.getPackageName().toString(), type);
                    }
                }
            }
        }
        return found.lines;
    }

    private void addType(String owner, ClassTree type) {
        String name = owner + "." + type.getSimpleName();
        boolean isInterface = type.getKind() == Tree.Kind.INTERFACE || type.getKind() == Tree.Kind.ANNOTATION_TYPE;
        add(
                name,
                modifiers(type.getModifiers()),
                type.getKind().name().toLowerCase(Locale.ROOT),
                listed("<", type.getTypeParameters(), ">"),
                listed("(", components(type), ")"),
                listed("permits ", type.getPermitsClause(), ""));
        Stream.concat(Stream.ofNullable(type.getExtendsClause()), type.getImplementsClause().stream())
                .forEach(parent -> add(name, "is", parent.toString()));
        for (Tree member : type.getMembers()) {
            if (member instanceof ClassTree nested && isOffered(nested.getModifiers(), isInterface)) {
                addType(name, nested);
            } else if (member instanceof VariableTree field && isOffered(field.getModifiers(), isInterface)) {
                add(name, modifiers(field.getModifiers()), typed(field));
            } else if (member instanceof MethodTree method && isOffered(method.getModifiers(), isInterface)) {
                addMethod(name, method);
            }
        }
    }

    private void addMethod(String owner, MethodTree method) {
        String parameters = method.getParameters().stream()
                .map(parameter -> parameter.getType().toString())
                .collect(Collectors.joining(", ", "(", ")"));
        add(
                owner,
                modifiers(method.getModifiers()),
                listed("<", method.getTypeParameters(), ">"),
                (method.getReturnType() == null ? "new" : method.getReturnType() + " " + method.getName()) + parameters,
                listed("throws ", method.getThrows(), ""));
    }

    /** The parser gives a record's components as its instance fields. */
    private static List<String> components(ClassTree type) {
        return type.getMembers().stream()
                .filter(member -> type.getKind() == Tree.Kind.RECORD && member instanceof VariableTree)
                .map(VariableTree.class::cast)
                .filter(field -> !field.getModifiers().getFlags().contains(Modifier.STATIC))
                .map(PublicDeclarations::typed)
                .toList();
    }

    private static boolean isOffered(ModifiersTree modifiers, boolean isInInterface) {
        Set<Modifier> flags = modifiers.getFlags();
        return isInInterface
                ? !flags.contains(Modifier.PRIVATE)
                : flags.contains(Modifier.PUBLIC) || flags.contains(Modifier.PROTECTED);
    }

    private static String typed(VariableTree field) {
        return field.getType() + " " + field.getName();
    }

    private static String modifiers(ModifiersTree modifiers) {
        return modifiers.getFlags().stream()
                .filter(BINDING::contains)
                .map(Modifier::toString)
                .collect(Collectors.joining(" "));
    }

    private static String listed(String before, List<?> items, String after) {
        return items.isEmpty()
                ? ""
                : items.stream().map(Object::toString).collect(Collectors.joining(", ", before, after));
    }

    private void add(String... words) {
        lines.add(Stream.of(words).filter(word -> !word.isEmpty()).collect(Collectors.joining(" ")));
    }
}
