package dev.stardust.ops.cli.image;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.Upload;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Kernel;
import dev.stardust.ops.tools.build.CloudKernel;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;
import java.util.stream.Stream;

/** Imports a kernel into the cluster through a node. */
public final class KernelImport {
    public static final String ALTERNATIVE = "; alternatively, pass --kernel with a kernel from 'stardust kernel ls'";
    private static final String CLOUD = "debian-cloud";

    private KernelImport() {}

    /**
     * Imports a kernel file.
     *
     * @param name the kernel's name, or null to derive it from the version
     * @param modules a directory or tar archive with its modules, or null
     */
    static Kernel byNode(ApiClient client, String name, Path file, Path modules) {
        return Upload.to(
                client,
                file,
                null,
                path -> modules == null
                        ? byNode(client, name, path, null)
                        : Upload.to(client, modules, null, before(modules), tree -> byNode(client, name, path, tree)));
    }

    /**
     * Returns the prefix for the uploaded module paths, which adds {@code lib/modules/VERSION} if the directory lacks
     * it.
     */
    private static String before(Path modules) {
        boolean whole = Files.isDirectory(modules.resolve("lib/modules"))
                || Files.isDirectory(modules.resolve("usr/lib/modules"));
        return whole
                ? "./"
                : "lib/modules/" + modules.toAbsolutePath().normalize().getFileName() + "/";
    }

    private static Kernel byNode(ApiClient client, String name, String path, String modules) {
        String label = name == null ? path.substring(path.lastIndexOf('/') + 1) : name;
        return Jobs.run(client, Images.IMPORT_KERNEL, new Images.KernelImport(name, path, modules), label, state -> {});
    }

    /** Returns the name of Debian's latest cloud kernel in the cluster, importing it if needed. */
    static String ensureCloud(ApiClient client) throws IOException {
        try {
            CloudKernel newest = CloudKernel.newest();
            Set<String> names = new HashSet<>();
            for (Kernel kernel : client.ask(Images.KERNELS, null)) {
                if (kernel.version().equals(newest.version())) {
                    return kernel.name();
                }
                names.add(kernel.name());
            }
            String numbered =
                    CLOUD + "-" + newest.version().replace("-cloud-amd64", "").replaceAll("[^a-z0-9]+", "-");
            String name = names.contains(CLOUD) ? numbered : CLOUD;
            try {
                byNode(client, name, newest.download(), null);
            } catch (CliException e) {
                // The import of an interrupted command may have finished in the meantime.
                if (e.exitCode() != CliException.CONFLICT
                        || Stream.of(client.ask(Images.KERNELS, null))
                                .noneMatch(kernel -> kernel.name().equals(name)
                                        && kernel.version().equals(newest.version()))) {
                    throw e;
                }
            }
            return name;
        } catch (IOException e) {
            throw new IOException(e.getMessage() + ALTERNATIVE, e);
        }
    }
}
