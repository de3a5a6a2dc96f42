package dev.stardust.ops.resource;

/**
 * The API operations for resumable file uploads. A client uploads a file for import when the node cannot read the file
 * directly.
 */
public final class Uploads {
    public static final Operation<File, State> BEGIN = Operation.post(
                    "/uploads",
                    File.class,
                    State.class,
                    "Start or resume the upload of a file. No upload is needed if the node can read the same"
                            + " file at its path.")
            .withoutAudit()
            .withoutGcHold()
            .forOperators();
    public static final Operation<byte[], State> PUT = Operation.post(
                    "/uploads/{upload}/parts",
                    byte[].class,
                    State.class,
                    "Upload up to 4 MiB at ?offset=N. Send parts in ascending order; skipped ranges read as zeros.")
            .withParameter("offset", long.class)
            .withoutAudit()
            .withoutGcHold()
            .forOperators();
    public static final Operation<Void, Part> GET = Operation.get(
                    "/uploads/{upload}/parts",
                    Part.class,
                    "Download up to 1 MiB of a file from ?offset=N. The data is empty at the end of the file.")
            .withParameter("offset", long.class);
    public static final Operation<Void, State> END = Operation.post(
                    "/uploads/{upload}/end",
                    Void.class,
                    State.class,
                    "Complete an upload, and set the file's size to ?size=N bytes.")
            .withParameter("size", long.class)
            .withoutAudit()
            .withoutGcHold()
            .forOperators();
    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/uploads/{upload}", Named.class, "Delete an uploaded file from the node.")
            .withoutAudit()
            .withoutGcHold()
            .forOperators();

    private Uploads() {}

    /**
     * A request to start or resume the upload of a file.
     *
     * @param file the file name, without directories
     * @param path the file's path on the client; missing if it has none
     * @param mark its {@code FileMark}; an upload with the same path and mark is resumed
     * @param image the name that the imported image will get; the request fails at once if it is taken
     * @param dataBytes the total number of bytes to send, or 0 if unknown
     */
    public record File(@Needed String file, String path, @Needed String mark, String image, long dataBytes) {
        /** The file name of a request that only asks whether the node sees a directory that a VM is to share. */
        public static final String SHARED_DIRECTORY = "(shared directory)";
    }

    /** A part of a file that is downloaded from a node. */
    public record Part(byte[] data) {}

    /**
     * The progress of a file upload.
     *
     * @param upload the upload's id; missing if no upload is needed
     * @param offset the offset to send from next
     * @param path the path on the node's host to import from
     */
    public record State(String upload, long offset, String path) {}
}
