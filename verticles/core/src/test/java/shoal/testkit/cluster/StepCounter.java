package shoal.testkit.cluster;

import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeBuilder;
import java.lang.classfile.CodeElement;
import java.lang.classfile.Opcode;
import java.lang.classfile.instruction.BranchInstruction;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.classfile.instruction.ReturnInstruction;
import java.lang.constant.ClassDesc;
import java.lang.constant.ConstantDescs;
import java.lang.constant.MethodTypeDesc;
import java.util.Collection;
import java.util.List;
import shoal.codec.base.StateMachine;

/**
 * Loads {@code codec} again, with a counter in each method, loop and copy of a collection. Unlike a time, the count is the same in every
 * run. The simulation's own classes are not counted, but tell of each input that they give to a machine.
 * Neither are single bytes, or hashing one prompt would look like a walk through thousands.
 */
public final class StepCounter extends ClassLoader {
    private static final ClassDesc SELF = ClassDesc.of(StepCounter.class.getName());

    /** Hears of one input. */
    interface Listener {
        void handled(Object machine, Object input, long steps, List<?> effects);
    }

    static Listener listener = (_, _, _, _) -> {};
    private static long steps;

    StepCounter() {
        super(StepCounter.class.getClassLoader());
    }

    public static void step() {
        steps++;
    }

    public static void copy(Collection<?> all) {
        steps += all.size();
    }

    /** Each driver asks for the deadline after an input, so that counts too. */
    public static List<?> handle(StateMachine<Object, ?> machine, Object input, long nowNanos) {
        long before = steps;
        List<?> effects = machine.handle(input, nowNanos);
        machine.deadlineNanos();
        listener.handled(machine, input, steps - before, effects);
        return effects;
    }

    @Override
    protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
        if (!name.startsWith("shoal.")
                || name.equals(StepCounter.class.getName())
                || name.equals(StateMachine.class.getName())) {
            return super.loadClass(name, resolve);
        }
        if (findLoadedClass(name) instanceof Class<?> known) {
            return known;
        }
        try (InputStream file = getResourceAsStream(name.replace('.', '/') + ".class")) {
            ClassFile format = ClassFile.of(
                    ClassFile.ClassHierarchyResolverOption.of(ClassHierarchyResolver.ofResourceParsing(getParent())));
            byte[] bytes = format.transformClass(
                    format.parse(file.readAllBytes()),
                    ClassTransform.transformingMethodBodies(
                            name.startsWith("shoal.testkit.cluster.") || name.endsWith(".ByteWriter")
                                    ? StepCounter::report
                                    : StepCounter::count));
            return defineClass(name, bytes, 0, bytes.length);
        } catch (IOException failure) {
            throw new ClassNotFoundException(name, failure);
        }
    }

    private static void count(CodeBuilder code, CodeElement element) {
        if (element instanceof ReturnInstruction
                || element instanceof BranchInstruction jump && jump.opcode() == Opcode.GOTO) {
            code.invokestatic(SELF, "step", ConstantDescs.MTD_void);
        } else if (element instanceof InvokeInstruction call
                && call.owner().asInternalName().startsWith("java/util/")
                && call.typeSymbol().parameterList().equals(List.of(ConstantDescs.CD_Collection))) {
            code.dup()
                    .invokestatic(SELF, "copy", MethodTypeDesc.of(ConstantDescs.CD_void, ConstantDescs.CD_Collection));
        }
        code.with(element);
    }

    private static void report(CodeBuilder code, CodeElement element) {
        if (element instanceof InvokeInstruction call
                && call.name().equalsString("handle")
                && call.owner().asSymbol().equals(ClassDesc.of(StateMachine.class.getName()))) {
            code.invokestatic(
                    SELF,
                    "handle",
                    call.typeSymbol().insertParameterTypes(0, call.owner().asSymbol()));
        } else {
            code.with(element);
        }
    }
}
