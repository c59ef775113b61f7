package io.millrace.backup;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.protocol.frame.ApiKind;
import java.util.List;

/** Wires the requests of backup and restore into a broker. */
public final class BackupExtension implements Extension {

  private Uploads uploads;

  @Override
  public String name() {
    return "millrace-backup";
  }

  @Override
  public List<String> requires() {
    return List.of("millrace-auth", "millrace-queue", "millrace-transaction");
  }

  @Override
  public void install(BrokerServices broker) {
    var backup = new BackupApi(broker);
    broker.routes().add(ApiKind.BACKUP, backup);
    broker.retention().keepFilesWhile(backup::needsFiles);

    uploads = new Uploads(broker);
    broker.metadataGroup().addPart(PendingRestore.NONE);
    broker.routes().add(ApiKind.RESTORE, new RestoreApi(broker, uploads));
  }

  @Override
  public void start(BrokerServices broker) {
    uploads.scheduleCleanup();
  }

  @Override
  public void stop() {
    if (uploads != null) {
      uploads.close();
    }
  }
}
