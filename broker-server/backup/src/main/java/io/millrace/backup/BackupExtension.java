package io.millrace.backup;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.protocol.frame.ApiKind;
import org.jspecify.annotations.Nullable;

/** Wires the requests of backup and restore into a broker. */
public final class BackupExtension implements Extension {

  private @Nullable Uploads uploads;

  @Override
  public String name() {
    return "millrace-backup";
  }

  @Override
  public void install(BrokerServices broker) {
    var backup = new BackupApi(broker);
    broker.routes().add(ApiKind.BACKUP, backup);
    broker.retention().keepFilesWhile(backup::needsFiles);

    uploads = new Uploads(broker);
    broker.metadataGroup().addPart(PendingRestore.NONE);
    broker.reportNotice(() -> PendingRestore.of(broker.metadata().state()).notice());
    broker.routes().add(ApiKind.RESTORE, new RestoreApi(broker, uploads));
  }

  @Override
  public void start(BrokerServices broker) {
    requireNonNull(uploads).scheduleCleanup();
  }

  @Override
  public void stop() {
    if (uploads != null) {
      uploads.close();
    }
  }
}
