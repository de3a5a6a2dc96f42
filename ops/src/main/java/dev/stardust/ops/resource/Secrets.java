package dev.stardust.ops.resource;

import java.util.List;

/** The API operations for the cluster's secrets. No operation returns a value. */
public final class Secrets {
    public static final Operation<Void, Secret[]> LIST = Operation.get(
                    "/secrets", Secret[].class, "List the cluster's secrets, without their values.")
            .forViewers();
    public static final Operation<Value, Stored> SET = Operation.post(
                    "/secrets/{secret}",
                    Value.class,
                    Stored.class,
                    "Create or change a secret, and restart the running VMs that use it.")
            .asJob()
            .forOperators();
    public static final Operation<Value, Stored> STAGE = Operation.post(
                    "/secrets/{secret}/versions",
                    Value.class,
                    Stored.class,
                    "Store a value that a deployment file can name as NAME@VERSION, and change no VM. An unused version is deleted after an hour."
                            + " With ?store=false, only look for a version with that value.")
            .withParameter("store", boolean.class)
            .withoutAudit()
            .forOperators();
    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/secrets/{secret}", Named.class, "Remove a secret that no VM uses.")
            .forOperators();

    private Secrets() {}

    /**
     * The value of a secret.
     *
     * @param upload the id of an upload with the value, instead of {@code data}
     * @param directory whether the value is a gzipped tar archive of a directory, whose first entry is {@code ./}
     */
    public record Value(byte[] data, String upload, boolean directory) {
        /** Omits the value. */
        @Override
        public String toString() {
            return "the value of a secret";
        }
    }

    /**
     * One row in the list of secrets.
     *
     * @param created when its current value was first stored, in ISO 8601 format
     * @param usedBy the VMs that use it
     */
    public record Secret(
            String name, String version, long sizeBytes, boolean directory, String created, List<String> usedBy) {}

    /**
     * The result of storing a value.
     *
     * @param restarted the VMs that were restarted with it
     * @param notes warnings, and the VMs that get the value later
     * @param news the latest steps of the restarts
     */
    public record Stored(String name, String version, List<String> restarted, List<String> notes, List<String> news) {}
}
