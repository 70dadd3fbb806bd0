package shoal.library;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a method that the model may call, once its object is given to {@link Options#tools}.
 *
 * {@snippet :
 * class Weather {
 *     @Tool("Tells the temperature in a city, in degrees Celsius")
 *     int temperature(String city) { return 14; }
 * }
 * }
 *
 * <p>Parameters may have the types that the components of an answer's record may have. A result that is no string reaches the model as
 * JSON. If the method throws an exception, the model gets its message as the result.
 */
@Documented
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface Tool {
    /** {@return what the tool does, for the model} */
    String value();
}
