package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;

/**
 * The mount of a volume that several VMs use at once, through the VM that serves it.
 *
 * @param server the name of the volume's file server
 * @param subpath a directory in the volume to mount instead of its root, or null
 * @param populate whether an empty volume gets the files that the image has at {@code path}
 */
public record SharedMount(
        String volume,
        String server,
        String path,
        @JsonInclude(JsonInclude.Include.NON_NULL) String subpath,
        boolean readOnly,
        boolean populate) {
    /** The TCP port of every file server. */
    public static final int PORT = 2049;

    /** Returns the same mount of another volume. */
    public SharedMount named(String other) {
        return new SharedMount(other, server, path, subpath, readOnly, populate);
    }
}
