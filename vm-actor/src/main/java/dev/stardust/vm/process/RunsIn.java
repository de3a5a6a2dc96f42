package dev.stardust.vm.process;

import java.lang.annotation.ElementType;
import java.lang.annotation.Target;

/**
 * States in which process the code of a package runs. {@code ArchitectureTest} checks the dependencies against it.
 *
 * <p>On a type, it overrides the package for that type and its nested types. Use this only in a package that released
 * type names keep mixed. Otherwise, put the type in a package of its process.
 */
@Target({ElementType.PACKAGE, ElementType.TYPE})
public @interface RunsIn {
    /** Returns the process. */
    ProcessKind value();
}
