/**
 * Types that leave the process although no entry point exports them, by their label in frozen.txt.
 * They are found by name, wherever their files are. A function stands for its result.
 */
export const boundaries: Readonly<Record<string, readonly string[]>> = {
  'admin JSON': ['ServerReport', 'KidDetails', 'EventReport', 'StackReport'],
  'kid settings': ['KidSettings'],
  'slot, version 1': ['createSlotV1'],
  'slot, version 2': ['SlotV2'],
  'http service': ['HttpService'],
  'store request': ['StoreQuestion'],
  'metric of a kid': ['ReportedMetric'],
  'listen request': ['ListenerRequest.type'],
  'listen response': ['ListenerReply'],
  'protocol command': ['Command.type'],
  'protocol status': ['Status.type'],
}
