package dev.stardust.ops.cli.image;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.ByteProgress;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Uploads;
import java.io.IOException;
import java.io.OutputStream;

/** Downloads an image of the cluster in the format of {@code docker save}. */
public final class ImageDownload {
    private ImageDownload() {}

    public static void to(OutputStream out, ApiClient client, String image) throws IOException {
        Images.Archive archive = Jobs.run(client, Images.ARCHIVE, null, image, state -> {}, image);
        try (ByteProgress bar = ByteProgress.of(image)) {
            for (long at = 0; at < archive.sizeBytes(); ) {
                byte[] part = client.askWith("offset=" + at, Uploads.GET, null, archive.upload())
                        .data();
                out.write(part);
                at += part.length;
                bar.to(at, archive.sizeBytes());
            }
        } finally {
            client.ask(Uploads.REMOVE, null, archive.upload());
        }
    }
}
