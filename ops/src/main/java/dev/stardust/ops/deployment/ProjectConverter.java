package dev.stardust.ops.deployment;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.compose.UploadedProject;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.vm.start.BlockingTasks;
import java.nio.file.Path;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Supplier;

/** Translates the Compose projects that clients without a translator upload, one at a time. */
public final class ProjectConverter {
    private static final int MAX_WAITING = 8;

    private final Supplier<Path> temporary;
    private final Lane lane = Background.shared().lane("compose", 1, MAX_WAITING);

    public ProjectConverter(Supplier<Path> temporary) {
        this.temporary = temporary;
    }

    public CompletionStage<Dashboard.Converted> convert(Dashboard.Project project) {
        Path directory = temporary.get();
        try {
            return new BlockingTasks(lane).get(() -> UploadedProject.convert(project, directory));
        } catch (RejectedExecutionException e) {
            throw new ClusterException(ErrorCode.CONFLICT, "this node is busy translating other projects: try again");
        }
    }
}
