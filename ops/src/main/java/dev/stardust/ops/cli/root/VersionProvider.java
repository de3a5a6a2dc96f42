package dev.stardust.ops.cli.root;

import dev.stardust.ops.setup.launch.ProductVersion;
import picocli.CommandLine.IVersionProvider;

/** Provides the output of {@code --version}. */
final class VersionProvider implements IVersionProvider {
    @Override
    public String[] getVersion() {
        return new String[] {"stardust " + ProductVersion.text()};
    }
}
