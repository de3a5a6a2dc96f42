package dev.stardust.vm.platform;

import java.lang.annotation.ElementType;
import java.lang.annotation.Target;

/**
 * States in which process the code of a package runs. {@code ArchitectureTest} checks the dependencies against it.
 *
 * <p>On a type, it overrides the package for that type and its nested types. That lets shared code stay with its subject.
 * Code of the node and code of the worker never share a package.
 */
@Target({ElementType.PACKAGE, ElementType.TYPE})
public @interface RunsIn {
    /** Returns the process. */
    ProcessKind value();
}
