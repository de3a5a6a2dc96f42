package dev.stardust.ops.resource;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/** Lists the values of a string field for the OpenAPI description. */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.RECORD_COMPONENT)
public @interface OneOf {
    /** The values, in addition to those of {@link #constants}. */
    String[] value() default {};

    /** Enums whose constants are values, in lower case. */
    Class<? extends Enum<?>>[] constants() default {};
}
