package dev.stardust.ops.resource;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Gives the OpenAPI description the structure of a field whose Java type does not show it, such as a JSON tree.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.RECORD_COMPONENT)
public @interface DescribedAs {
    /** The type whose JSON form the field has. */
    Class<?> value() default Void.class;

    /** The name of a schema that no record defines, instead of {@link #value}. */
    String schema() default "";

    /** Whether the field maps names to such values. */
    boolean map() default false;
}
