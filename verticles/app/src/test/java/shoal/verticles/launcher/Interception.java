package shoal.verticles.launcher;

/** Lets a test see and replace the results of a real object's methods. */
final class Interception {
    private Interception() {}

    interface After {
        Object result(String method, Object[] arguments, Object result);
    }

    static <T> T intercept(Class<T> type, T target, After after) {
        return type.cast(java.lang.reflect.Proxy.newProxyInstance(
                type.getClassLoader(),
                new Class<?>[] {type},
                (_, method, arguments) -> after.result(method.getName(), arguments, method.invoke(target, arguments))));
    }
}
