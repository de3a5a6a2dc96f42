package dev.stardust.vm.guest;

import java.io.IOException;

/** Thrown when a VM's main command cannot be started in the guest. */
final class CommandException extends IOException {
    private static final long serialVersionUID = 1;

    private final int code;

    /** @param code exit code as in a shell: 127 not found, 126 not executable, 125 for anything else */
    CommandException(String message, int code) {
        super(message);
        this.code = code;
    }

    int code() {
        return code;
    }
}
