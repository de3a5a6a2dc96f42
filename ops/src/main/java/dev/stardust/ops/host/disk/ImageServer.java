package dev.stardust.ops.host.disk;

import dev.stardust.chunk.registry.published.Repository;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import io.javalin.Javalin;
import io.javalin.http.Context;
import io.javalin.http.HandlerType;
import io.javalin.http.HttpStatus;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.eclipse.jetty.util.thread.QueuedThreadPool;

/**
 * Serves a directory of published images read-only, without authentication. It has its own port and threads, so that
 * its clients cannot reach or slow down the API, and it never reads the chunk store.
 */
public final class ImageServer implements AutoCloseable {
    private static final int DEFAULT_PORT = 7780;
    private static final int MAX_THREADS = 48;
    private static final int BUFFER_BYTES = 64 << 10;
    private static final Pattern ADDRESS = Pattern.compile("(.+):([0-9]{1,5})");
    private static final Pattern RANGE = Pattern.compile("bytes=([0-9]{1,18})-([0-9]{0,18})");

    private final Path directory;
    private final Javalin server;

    private ImageServer(Path directory) {
        this.directory = directory;
        server = Javalin.create(config -> {
            config.showJavalinBanner = false;
            config.startupWatcherEnabled = false;
            config.jetty.threadPool = new QueuedThreadPool(MAX_THREADS, 2);
        });
        server.get("/*", this::serve).head("/*", this::serve);
    }

    /** Starts the server if the node's storage options enable it. */
    public static Optional<ImageServer> start(Map<String, String> options, String bind) {
        String directory = options.get("--serve-images");
        String given = options.get("--serve-images-address");
        if (directory == null && given == null) {
            return Optional.empty();
        }
        if (directory == null || !Path.of(directory).isAbsolute()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "--serve-images must be the absolute path of the directory that 'stardust image push' writes to");
        }
        Matcher address = ADDRESS.matcher(given == null ? bind + ":" + DEFAULT_PORT : given);
        if (!address.matches()) {
            throw new ClusterException(
                    ErrorCode.USAGE, "--serve-images-address must be HOST:PORT, not '" + given + "'");
        }
        ImageServer images = new ImageServer(Path.of(directory));
        try {
            images.server.start(address.group(1), Integer.parseInt(address.group(2)));
        } catch (RuntimeException e) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot serve images on " + address.group()
                            + ": the address is in use or not on this host. Choose another one with --serve-images-address",
                    e);
        }
        return Optional.of(images);
    }

    private void serve(Context request) throws IOException {
        String path = request.path().substring(1);
        if (!Repository.isImageFile(path) || !isPlainFile(path)) {
            request.status(HttpStatus.NOT_FOUND);
            return;
        }
        try (FileChannel file = FileChannel.open(directory.resolve(path), LinkOption.NOFOLLOW_LINKS)) {
            long size = file.size();
            long from = 0;
            long end = size;
            // RFC 9110 allows a server to ignore the other forms of the header.
            Matcher range = RANGE.matcher(String.valueOf(request.header("Range")));
            if (range.matches()) {
                from = Long.parseLong(range.group(1));
                end = range.group(2).isEmpty() ? size : Math.min(size, Long.parseLong(range.group(2)) + 1);
                if (from >= end) {
                    request.status(HttpStatus.RANGE_NOT_SATISFIABLE).header("Content-Range", "bytes */" + size);
                    return;
                }
                request.status(HttpStatus.PARTIAL_CONTENT)
                        .header("Content-Range", "bytes " + from + "-" + (end - 1) + "/" + size);
            }
            request.contentType(Repository.contentType(path))
                    .header("Accept-Ranges", "bytes")
                    .header("Cache-Control", Repository.cacheControl(path));
            request.res().setContentLengthLong(end - from);
            if (request.method() == HandlerType.GET) {
                InputStream in = Channels.newInputStream(file.position(from));
                for (long at = from; at < end; at += BUFFER_BYTES) {
                    request.res().getOutputStream().write(in.readNBytes((int) Math.min(BUFFER_BYTES, end - at)));
                }
            }
        }
    }

    /** Rejects links, with which a user who may publish could expose the node's own files. */
    private boolean isPlainFile(String path) {
        Path file = directory.resolve(path);
        return Files.isDirectory(file.getParent(), LinkOption.NOFOLLOW_LINKS)
                && Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS);
    }

    @Override
    public void close() {
        server.stop();
    }
}
