package dev.stardust.vm.spec;

import java.util.List;
import java.util.stream.Collectors;

/** Thrown for an invalid deployment file. The message has one line per error. */
public final class SpecException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final transient List<SpecError> errors;

    public SpecException(List<SpecError> errors) {
        super(errors.stream().map(SpecError::toString).collect(Collectors.joining("\n")));
        this.errors = List.copyOf(errors);
    }

    /** Returns all errors in file order. */
    public List<SpecError> errors() {
        return errors;
    }
}
