package dev.stardust.ops.cli.volume;

import picocli.CommandLine.Parameters;

/** Base class for commands that act on one volume in a local chunk store. */
abstract class VolumeAction extends StoreAction {
    @Parameters(index = "0", paramLabel = "NAME", description = "Name of the volume.")
    String name;
}
