package shoal.library;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.lang.classfile.Attributes;
import java.lang.classfile.ClassFile;
import java.lang.classfile.attribute.LocalVariableInfo;
import java.lang.invoke.MethodType;
import java.lang.reflect.Method;
import java.lang.reflect.Parameter;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** Finds the names of a method's parameters, which the model needs to call it. */
final class ParameterNames {
    private ParameterNames() {}

    /** Few builds pass {@code -parameters} to javac, but Maven, Gradle and the IDEs all pass {@code -g}. */
    static List<String> of(Method method) {
        if (Stream.of(method.getParameters()).allMatch(Parameter::isNamePresent)) {
            return Stream.of(method.getParameters()).map(Parameter::getName).toList();
        }
        List<String> names = inDebugInformation(method);
        if (names.size() < method.getParameterCount()) {
            throw new IllegalArgumentException("the class file has no names for the parameters of the tool "
                    + method.getName() + "; compile it with javac -parameters or -g");
        }
        return names;
    }

    static List<String> inDebugInformation(Method method) {
        Class<?> owner = method.getDeclaringClass();
        String descriptor = MethodType.methodType(method.getReturnType(), method.getParameterTypes())
                .descriptorString();
        try (InputStream file = owner.getResourceAsStream("/" + owner.getName().replace('.', '/') + ".class")) {
            if (file == null) {
                return List.of();
            }
            return ClassFile.of().parse(file.readAllBytes()).methods().stream()
                    .filter(each -> each.methodName().equalsString(method.getName())
                            && each.methodType().equalsString(descriptor))
                    .flatMap(each -> each.findAttribute(Attributes.code()).stream())
                    .flatMap(code -> code.findAttribute(Attributes.localVariableTable()).stream())
                    .flatMap(table -> table.localVariables().stream())
                    .filter(variable ->
                            variable.startPc() == 0 && !variable.name().equalsString("this"))
                    .sorted(Comparator.comparingInt(LocalVariableInfo::slot))
                    .limit(method.getParameterCount())
                    .map(variable -> variable.name().stringValue())
                    .toList();
        } catch (IOException unreadable) {
            throw new UncheckedIOException("the class file of " + owner.getName() + " cannot be read", unreadable);
        }
    }
}
