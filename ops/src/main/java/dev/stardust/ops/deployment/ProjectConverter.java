package dev.stardust.ops.deployment;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.compose.UploadedProject;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.vm.start.BlockingTasks;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Supplier;

/** Translates the Compose projects that clients without a translator upload, one at a time. */
public final class ProjectConverter {
    private static final int MAX_WAITING = 8;

    private final Settings settings;
    private final Supplier<Member> node;
    private final Lane lane = Background.shared().lane("compose", 1, MAX_WAITING);

    public ProjectConverter(Settings settings, Supplier<Member> node) {
        this.settings = settings;
        this.node = node;
    }

    public CompletionStage<Dashboard.Converted> convert(Dashboard.Project project) {
        Member unused = node.get(); // Only a member has a place for temporary files.
        try {
            return new BlockingTasks(lane).get(() -> UploadedProject.convert(project, Member.temporary(settings)));
        } catch (RejectedExecutionException e) {
            throw new ClusterException(ErrorCode.CONFLICT, "this node is busy translating other projects: try again");
        }
    }
}
