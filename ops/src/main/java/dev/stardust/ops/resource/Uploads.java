package dev.stardust.ops.resource;

/** Files that are brought to a node which cannot read them itself, to be imported there. */
public final class Uploads {
    public static final Operation<File, State> BEGIN = Operation.post(
            "/uploads",
            File.class,
            State.class,
            "Begins to bring a file to the node, or goes on; if the node can read it by its path, there is nothing to send.");
    public static final Operation<byte[], State> PUT = Operation.post(
                    "/uploads/{upload}/parts",
                    byte[].class,
                    State.class,
                    "Takes up to 4 MiB that begin at ?offset=N, one part after the other; what is left out is zero.")
            .withParameter("offset", long.class);
    public static final Operation<Void, Part> GET = Operation.get(
            "/uploads/{upload}/parts", Part.class, "Up to 1 MiB that begin at ?offset=N; nothing at the end.");
    public static final Operation<Void, State> END = Operation.post(
                    "/uploads/{upload}/end", Void.class, State.class, "The file is all there, and has ?size=N bytes.")
            .withParameter("size", long.class);
    public static final Operation<Void, Named> REMOVE =
            Operation.delete("/uploads/{upload}", Named.class, "Forgets a file that was brought.");

    private Uploads() {}

    /**
     * A file that is to be read by a node.
     *
     * @param file its name, without folders
     * @param path where it lies on the machine that has it; missing if it lies nowhere
     * @param mark what tells it from others ({@link FileMark}): the same path with the same mark goes on where it was
     * @param image the name that is to be given to an image of it; refused at once if there is one
     * @param dataBytes how much is to be sent if all of it is, 0 if that is not known
     */
    public record File(@Needed String file, String path, @Needed String mark, String image, long dataBytes) {}

    /** A part of a file. */
    public record Part(byte[] data) {}

    /**
     * How far it is.
     *
     * @param upload its id; missing if nothing is to be sent
     * @param offset from where on it is to be sent
     * @param path what to import: a path on the node's host
     */
    public record State(String upload, long offset, String path) {}
}
