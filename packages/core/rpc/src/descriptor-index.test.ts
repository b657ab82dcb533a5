import { FileDescriptorProto } from 'protobufjs/ext/descriptor/index.js';
import { indexDescriptors } from './descriptor-index.js';

const encode = (file: object) => FileDescriptorProto.encode(FileDescriptorProto.fromObject(file)).finish();
const serviceOf = (name: string, field: string) => ({
  name,
  files: [
    encode({ name: 'common.proto', messageType: [{ name: 'Money', field: [{ name: field }] }] }),
    encode({ name: `${name}.proto`, dependency: ['common.proto'], service: [{ name, method: [{ name: 'Call' }] }] }),
  ],
  isVisibleTo: () => true,
});

it('keeps different files with the same path apart, and shares equal ones', () => {
  const services = [serviceOf('A', 'cents'), serviceOf('B', 'euros'), serviceOf('C', 'cents')];
  const index = indexDescriptors(new Uint8Array()).withServices(services);
  const filesOf = (symbol: string) =>
    index.withDependencies(index.fileOf(symbol))?.map((bytes) => FileDescriptorProto.decode(bytes).toJSON());
  const money = (name: string, field: string) => ({ name, messageType: [{ field: [{ name: field }] }] });
  expect(filesOf('B.Call')).toMatchObject([{ dependency: ['B/common.proto'] }, money('B/common.proto', 'euros')]);
  expect(filesOf('Money')).toMatchObject([money('B/common.proto', 'euros')]);
  for (const name of ['A', 'C'])
    expect(filesOf(name)).toMatchObject([{ dependency: ['common.proto'] }, money('common.proto', 'cents')]);
});
