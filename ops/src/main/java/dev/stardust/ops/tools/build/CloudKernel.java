package dev.stardust.ops.tools.build;

import java.io.IOException;
import java.nio.file.Path;

/**
 * A Debian cloud kernel package, which is Debian's kernel build for virtual machines.
 *
 * @param packageName for example linux-image-6.1.0-18-cloud-amd64
 */
public record CloudKernel(String packageName) {
    private static final String PREFIX = "linux-image-";

    /** Returns the latest cloud kernel that apt knows. */
    public static CloudKernel newest() throws IOException {
        return new CloudKernel(new DebianPackages().newestKernel());
    }

    /** Returns the version as {@code uname -r} prints it. */
    public String version() {
        return packageName.substring(PREFIX.length());
    }

    /** Returns the package file, downloading it unless it is cached. */
    public Path download() throws IOException {
        DebianPackages packages = new DebianPackages();
        return packages.download(packageName, packages.newestVersion(packageName));
    }
}
