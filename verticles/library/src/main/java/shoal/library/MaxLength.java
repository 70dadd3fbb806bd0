package shoal.library;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/** Bounds a list or a string that the model writes. A small model may repeat itself until the context is full otherwise. */
@Documented
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.RECORD_COMPONENT, ElementType.PARAMETER})
public @interface MaxLength {
    /** {@return the most items of a list, a set or an array, or the most characters of a string} */
    int value();
}
