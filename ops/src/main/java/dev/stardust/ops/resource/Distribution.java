package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.boot.PublishedImage;

/** The API operations for images that are published in a directory, in a bucket or on a web server. */
public final class Distribution {
    public static final Operation<Void, Publication> DESCRIBE = Operation.post(
                    "/images/{image}/publication",
                    Void.class,
                    Publication.class,
                    "Return the settings with which a client publishes an image. The client reads its data"
                            + " from /chunks.")
            .withDownloadGcHold();
    public static final Operation<PublishedPull, Pulled> PULL = Operation.post(
                    "/published-images/pull",
                    PublishedPull.class,
                    Pulled.class,
                    "Pull an image from a directory, a bucket or a web server.")
            .asJob();

    private Distribution() {}

    /** The {@code config} section of a published manifest. */
    public record Publication(@DescribedAs(PublishedImage.class) JsonNode config) {}

    /**
     * A request to pull a published image.
     *
     * @param address {@code REPOSITORY/NAME[@HASH]}, where REPOSITORY is a URL or a directory on the node's host
     * @param name the name in the cluster; missing to derive it from the address
     * @param trustedOnly whether to require a trusted signer, even if the node's setting does not
     * @param lazy whether to finish as soon as a VM can start, and to choose another name if the derived one is taken
     * @param archive a zip file on the node's host that is read instead of the repository
     */
    public record PublishedPull(
            @Needed String address, String name, boolean trustedOnly, boolean lazy, String archive) {}

    /**
     * The result of pulling a published image.
     *
     * @param receivedBytes the bytes that were read from the repository
     */
    public record Pulled(String name, @JsonUnwrapped Images.Imported image, long receivedBytes) {}
}
